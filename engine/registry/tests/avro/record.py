"""record.py JARS COUNT [FOLDER]: draws schemas, changes and values, and prints what Avro for Java and fastavro make of them.

JARS is a folder with org.apache.avro:avro and its dependencies. The .avsc files under FOLDER come after the drawn schemas.
answers.jsonl is the output for a count of 120, with Avro 1.12.1. To test other answers, name their file in AVRO_ANSWERS.
"""

import copy
import io
import json
import pathlib
import random
import subprocess
import sys

import fastavro

draw = random.Random(1)
PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
LOGICAL = [
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "string", "avro.java.string": "String"},
    {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    {"type": "bytes", "logicalType": "decimal", "precision": 12},
    {"type": "bytes", "logicalType": "decimal", "precision": "10"},
]


def drawn(types, depth):
    """A type, in which a named type is its full name. Its definition is added to `types`."""
    kind = draw.choice(["record"] if depth == 0 else ["simple"] * 3 + ["known"] * 2 + ["enum", "fixed"] + ["record", "union", "union", "array", "map"] * (depth < 3))
    if kind == "known" and types:
        return ["null", draw.choice(list(types))] if draw.random() < 0.5 else draw.choice(list(types))
    if kind in ("simple", "known"):
        return draw.choice(PRIMITIVES + LOGICAL)
    if kind == "union":
        branches = [drawn(types, depth + 1) for _ in range(draw.randint(1, 3))]
        return list({name_of(branch): branch for branch in branches if not isinstance(branch, list)}.values()) or ["null"]
    if kind in ("array", "map"):
        return {"type": kind, "items" if kind == "array" else "values": drawn(types, depth + 1)}
    name = draw.choice(["a.", "a.", "a.b.", ""]) + f"T{len(types)}"
    types[name] = {"type": kind}
    if kind == "record":
        types[name]["fields"] = [{"name": f"f{index}", "type": drawn(types, depth + 1)} for index in range(draw.randint(1, 3))]
    elif kind == "enum":
        types[name]["symbols"] = draw.sample("ABC", draw.randint(1, 3))
    else:
        types[name] |= draw.choice([{"size": 2}, {"size": 4, "logicalType": "decimal", "precision": 9, "scale": 2}])
    return name


def name_of(schema):
    return schema if isinstance(schema, str) else schema["type"]


def changed(types):
    """The types after one change, and their new names."""
    types, names = copy.deepcopy(types), {}
    name = draw.choice(list(types))
    target = types[name]
    if draw.random() < 0.2:
        names[name] = draw.choice([f"c.{name.rpartition('.')[2]}", "a.Renamed"])
        target["aliases"] = draw.choice([[], [name if "." in name else f".{name}"]])
    elif target["type"] == "enum":
        target["symbols"] = draw.sample("ABC", draw.randint(1, 3))
        target |= draw.choice([{}, {"default": target["symbols"][0]}])
    elif target["type"] == "fixed":
        target |= draw.choice([{"size": 5}, {"precision": 8}])
    elif fields := target["fields"]:
        field = draw.choice(fields)
        match draw.randrange(6):
            case 0:
                fields.remove(field)
            case 1:
                fields.insert(0, {"name": f"g{len(fields)}", "type": drawn(types, 2)} | draw.choice([{}, {"default": None}]))
            case 2:
                field |= {"name": f"h{field['name']}", "aliases": draw.choice([[], [field["name"]], ["f0", "f1"]])}
            case 3:
                fields.reverse()
            case 4:
                field["type"] = field["type"][1:] if isinstance(field["type"], list) else [field["type"], "double"]
            case 5:
                field["type"] = drawn(types, 2)
    return types, names


def spelt(schema, types, names, seen, outer=""):
    """A type in one of the ways in which people write it."""
    if isinstance(schema, list):
        return [spelt(branch, types, names, seen, outer) for branch in schema]
    if isinstance(schema, dict):
        return {key: spelt(value, types, names, seen, outer) if key in ("items", "values") else value for key, value in schema.items()}
    if schema in PRIMITIVES:
        return draw.choice([schema, schema, {"type": schema}])
    full = names.get(schema, schema)
    space, _, name = full.rpartition(".")
    if schema in seen:
        return draw.choice([full, name]) if space == outer else full
    seen.add(schema)
    spellings = [{"name": name, "namespace": space}] + [{"name": full}] * bool(space) + [{"name": name}] * (space == outer)
    result = types[schema] | draw.choice(spellings) | draw.choice([{}, {}, {"doc": "a // b"}, {"owner": {"id": 1}}])
    if "fields" in result:
        extras = [{}, {}, {}, {"order": "ascending"}, {"order": "ignore"}, {"doc": "c"}]
        result["fields"] = [field | draw.choice(extras) | {"type": spelt(field["type"], types, names, seen, space)} for field in result["fields"]]
    return result


def value(schema, types, depth=0):
    """A value in Avro's JSON encoding, and as Tribunal decodes it."""
    if depth > 12:
        raise RecursionError
    if isinstance(schema, list):
        branch = draw.choice(schema)
        encoded, plain = value(branch, types, depth + 1)
        return (None if branch == "null" else {name_of(branch): encoded}), plain
    schema = schema if isinstance(schema, dict) else types.get(schema, {"type": schema})
    match schema["type"]:
        case "record" | "map":
            inner = {field["name"]: field["type"] for field in schema["fields"]} if "fields" in schema else dict.fromkeys(["j", "k"][: draw.randrange(3)], schema["values"])
            both = {name: value(type_, types, depth + 1) for name, type_ in inner.items()}
            return tuple({name: pair[side] for name, pair in both.items()} for side in (0, 1))
        case "array":
            both = [value(schema["items"], types, depth + 1) for _ in range(draw.randrange(3))]
            return tuple([pair[side] for pair in both] for side in (0, 1))
        case "bytes" | "fixed" if isinstance(schema.get("precision"), int):
            number = draw.choice([12594, draw.randint(-99999, 99999)])
            raw = number.to_bytes(schema.get("size", 3), signed=True)
            return raw.decode("latin-1"), number / 100 if "scale" in schema else number
        case "bytes" | "fixed":
            raw = draw.randbytes(2)
            return raw.decode("latin-1"), raw.decode(errors="replace")
        case "enum":
            one = draw.choice(schema["symbols"])
        case kind:
            numbers = {"int": draw.randint(-99999, 99999), "long": draw.randint(-(2**40), 2**40), "float": draw.randint(-99, 99) / 4, "double": draw.uniform(-1e6, 1e6)}
            one = (numbers | {"null": None, "boolean": draw.random() < 0.5, "string": draw.choice(["", "é€😀"])})[kind]
    return one, one


def question():
    types = {}
    root = drawn(types, 0)
    later, names = changed(types)
    if draw.random() < 0.4:
        later, names = changed(later)
    try:
        values = [dict(zip(["json", "decoded"], value(root, types), strict=True))]
    except RecursionError:
        values = []
    compact = {"separators": (",", ":")}
    return {
        "schema": draw.choice(["", "", "/* \" */", "// a\n"]) + json.dumps(spelt(root, types, {}, set()), **compact),
        "next": json.dumps(spelt(root, later, names, set()), **compact),
        "values": [one | {"json": json.dumps(one["json"], **compact)} for one in values],
    }


def by_fastavro(answer, one):
    """The same value from fastavro's two writers, if fastavro can read the schema and the value."""
    try:
        schema = fastavro.parse_schema(json.loads(answer["printed"]))
        datum = fastavro.schemaless_reader(io.BytesIO(bytes.fromhex(one["binary"])), schema, return_named_type=True)
        text, binary = io.StringIO(), io.BytesIO()
        fastavro.json_writer(text, schema, [datum])
        fastavro.schemaless_writer(binary, schema, datum)
        json.loads(text.getvalue())
    except Exception as error:  # noqa: BLE001 - fastavro has no common class for what it cannot do.
        print(f"fastavro: {error!r:.100}", file=sys.stderr)
        return []
    return [{"json": text.getvalue(), "binary": binary.getvalue().hex()}]


jars, count, *folders = sys.argv[1:]
questions = [question() for _ in range(int(count))]
texts = [file.read_text() for folder in folders for file in sorted(pathlib.Path(folder).rglob("*.avsc"))]
questions += [{"schema": text, "next": text, "values": []} for text in texts]
java = ["java", "-Dstdout.encoding=UTF-8", "-cp", f"{jars}/*", pathlib.Path(__file__).with_name("Answers.java")]
for line in subprocess.run(java, input="\n".join(map(json.dumps, questions)).encode(), stdout=subprocess.PIPE, check=True).stdout.splitlines():
    answer = json.loads(line)
    answer["values"] += [other for one in answer["values"] for other in by_fastavro(answer, one)]
    print(json.dumps(answer, separators=(",", ":")))
