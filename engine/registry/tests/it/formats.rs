//! Encoding and decoding.

use serde_json::{Value, json};
use tribunal_registry::{JsonEncoding, Registry};

use crate::{AVRO, ORDERS, PROTO, encode, get, post, register, registered};

#[test]
fn an_error_names_the_field_in_every_format() {
    for file in ORDERS {
        let (_, encoder) = registered(&[file]);
        for (value, field) in [
            (json!({"id": "one"}), "`id`"),
            (json!({"id": 1, "note": 2}), "`note`"),
            (json!({"id": 1, "status": "LOST"}), "`status`"),
            (json!({"id": 1, "tags": {"a": true}}), "`tags.a`"),
            (json!({"id": 1, "parts": [{"id": 2, "nose": ""}]}), "nose`: the schema has no such field"),
        ] {
            let error = encode(&encoder, &value).unwrap_err();
            assert!(error.contains(field), "{}: {error}", file.0);
        }
    }
}

#[test]
fn avro_fills_in_defaults_but_no_other_field() {
    let (registry, encoder) = registered(&[("a.avsc", AVRO)]);
    let bytes = encode(&encoder, &json!({"id": -2})).unwrap();
    assert_eq!(bytes, [0, 0, 0, 0, 1, 3, 0, 0, 0, 0]);
    let whole = json!({"id": -2, "note": null, "status": "NEW", "tags": {}, "parts": []});
    assert_eq!(registry.decode(&bytes, None), Some(whole));
    assert!(encode(&encoder, &json!({})).unwrap_err().starts_with("field `id`: it is missing"));
}

#[test]
fn avro_takes_values_as_people_write_them() {
    let logical = |base, name| json!({"type": base, "logicalType": name});
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2});
    let fixed = json!({"type": "fixed", "name": "F", "size": 3, "logicalType": "decimal", "precision": 5});
    let default =
        json!({"type": "record", "name": "R", "fields": [{"name": "a", "type": decimal, "default": "ÿ"}]});
    let cases: [(Value, Value, Option<&[u8]>, Value); _] = [
        (json!(["null", "string"]), json!({"string": "a"}), Some(b"\x02\x02a"), json!("a")),
        (json!(["bytes", "string"]), json!("a"), Some(b"\x02\x02a"), json!("a")),
        (json!(["double", "long"]), json!(1), Some(&[2, 2]), json!(1)),
        (json!("bytes"), json!("ab"), Some(b"ab"), json!("ab")),
        (json!("int"), json!(1_u64 << 31), None, Value::Null),
        (logical("long", "timestamp-millis"), json!("1970-01-01T01:00:00.005+01:00"), Some(&[10]), json!(5)),
        (
            logical("long", "local-timestamp-micros"),
            json!("1970-01-01T00:00:00.000002"),
            Some(&[4]),
            json!(2),
        ),
        (logical("int", "date"), json!("1969-12-31"), Some(&[1]), json!(-1)),
        (logical("int", "time-millis"), json!("00:00:00.003"), Some(&[6]), json!(3)),
        (logical("string", "uuid"), json!("order-1"), None, Value::Null),
        (decimal.clone(), json!(1.28), Some(&[4, 0, 128]), json!(1.28)),
        (decimal.clone(), json!("-1.280"), Some(&[2, 128]), json!(-1.28)),
        (decimal.clone(), json!(1.285), None, Value::Null),
        (decimal, json!(1000), None, Value::Null),
        (fixed, json!(-2), Some(&[255, 255, 254]), json!(-2)),
        (default, json!({}), Some(&[2, 255]), json!({"a": -0.01})),
    ];
    for (schema, value, payload, decoded) in cases {
        let (registry, encoder) = registered(&[("a.avsc", &schema.to_string())]);
        let bytes = encode(&encoder, &value).unwrap_or_default();
        assert_eq!(bytes.get(5..), payload, "{schema} {value}");
        assert_eq!(registry.decode(&bytes, None).unwrap_or_default(), decoded, "{schema}");
    }
}

#[test]
fn a_few_bytes_cannot_stand_for_endless_values() {
    let (registry, _) = registered(&[("a.avsc", r#"{"type": "array", "items": "null"}"#)]);
    assert_eq!(registry.decode(&[0, 0, 0, 0, 1, 3, 0, 0], None), Some(json!([null, null])));
    assert_eq!(registry.decode(&[0, 0, 0, 0, 1, 254, 255, 255, 255, 255, 127, 0], None), None);

    let endless = r#"{"type": "record", "name": "R", "fields": [{"name": "r", "type": "R", "default": {}}]}"#;
    let (registry, encoder) = registered(&[("a.avsc", endless)]);
    assert_eq!(registry.decode(&[0, 0, 0, 0, 1], None), None);
    assert!(encoder.encode(b"{}").unwrap_err().contains("levels"));
}

#[test]
fn a_nested_message_is_named_by_its_indexes_in_the_prefix_or_a_header() {
    let (registry, encoder) = registered(&[("a.proto#Order.Line", PROTO)]);
    let line = json!({"sku": "a"});
    // The map before `Line` is no message in the text.
    assert_eq!(encode(&encoder, &line).unwrap(), b"\0\0\0\0\x01\x04\0\0\n\x01a");
    let guid: uuid::Uuid = get(&registry, "/schemas/ids/1")["guid"].as_str().unwrap().parse().unwrap();
    let header = [&[1], &guid.as_bytes()[..], &[4, 0, 0]].concat();
    assert_eq!(registry.decode(b"\n\x01a", Some(&header)), Some(line));
    assert_eq!(
        registry.decode(&[0, 0, 0, 0, 1, 0], None),
        Some(json!({"id": 0, "status": "NEW", "tags": {}, "parts": []}))
    );
    assert_eq!(registry.decode(&[0, 0, 0, 0, 2, 0], None), None);
}

#[test]
fn the_entry_of_a_map_has_an_index_if_the_registered_form_has_it_as_a_message() {
    // The first is what the client for Java prints for a generated class.
    let explicit = r#"syntax = "proto3"; message M { repeated TagsEntry tags = 1;
        message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } message Line { string sku = 1; } }"#;
    let implicit =
        r#"syntax = "proto3"; message M { map<string, int32> tags = 1; message Line { string sku = 1; } }"#;
    let line = |registry: &Registry, index: u8| {
        registry.decode(&[0, 0, 0, 0, 1, 4, 0, 2 * index, 10, 1, b'a'], None)
    };
    for (text, index) in [(explicit, 1), (implicit, 0)] {
        // A client that is given the schema in the other form must count in the same way.
        let mut schema = text.to_owned();
        for query in ["?format=serialized", "", ""] {
            let registry = Registry::default();
            assert_eq!(register(&registry, "a", "PROTOBUF", &schema)["id"], 1, "{schema}");
            assert_eq!(line(&registry, index), Some(json!({"sku": "a"})), "{schema}");
            schema = get(&registry, &format!("/schemas/ids/1{query}"))["schema"].as_str().unwrap().to_owned();
        }
    }

    let (registry, body) = (Registry::default(), json!({"schemaType": "PROTOBUF", "schema": explicit}));
    post(&registry, "/subjects/a/versions?normalize=true", &body);
    assert_eq!(line(&registry, 0), Some(json!({"sku": "a"})));
    assert_eq!(register(&registry, "a", "PROTOBUF", implicit)["id"], 1);
    assert_eq!(register(&registry, "a", "PROTOBUF", explicit)["id"], 2);
}

#[test]
fn avro_json_that_fits_both_encodings_needs_a_choice() {
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2});
    let either = json!(["string", {"type": "map", "values": "string"}]);
    /// The bytes of the plain reading and of Avro's, if that reading fits.
    type Readings<'a> = [Option<&'a [u8]>; 2];
    let cases: [(Value, Value, Readings<'_>); _] = [
        (decimal.clone(), json!("12"), [Some(b"\x04\x04\xb0"), Some(b"\x0412")]),
        (decimal.clone(), json!("\u{4}\u{d2}"), [None, Some(b"\x04\x04\xd2")]),
        (decimal.clone(), json!(12.34), [Some(b"\x04\x04\xd2"), None]),
        // These five bytes would have twelve digits.
        (decimal, json!("12.34"), [Some(b"\x04\x04\xd2"), None]),
        (json!("bytes"), json!("\u{ff}\u{80}"), [Some(b"\x08\xc3\xbf\xc2\x80"), Some(b"\x04\xff\x80")]),
        (json!("bytes"), json!("a"), [Some(b"\x02a"), Some(b"\x02a")]),
        (json!(["null", "bytes"]), json!("é"), [Some(b"\x02\x04\xc3\xa9"), None]),
        (json!("float"), json!("-Infinity"), [None, Some(b"\0\0\x80\xff")]),
        (either, json!({"string": "a"}), [Some(b"\x02\x02\x0cstring\x02a\0"), Some(b"\0\x02a")]),
    ];
    for (type_, value, expected) in cases {
        let schema = json!({"type": "record", "name": "R", "fields": [{"name": "f", "type": type_}]});
        let (_, encoder) = registered(&[("a.avsc", &schema.to_string())]);
        let payload = |encoding| {
            encode(&encoder.clone().with_encoding(encoding), &json!({"f": value})).map(|it| it[5..].to_vec())
        };
        let chosen = JsonEncoding::NAMED.map(|(_, encoding)| payload(Some(encoding)).ok());
        assert_eq!(chosen.each_ref().map(Option::as_deref), expected, "{value}");
        match expected {
            [Some(plain), Some(avro)] if plain != avro => {
                let error = payload(None).unwrap_err();
                assert!(
                    error.starts_with("field `f`: it is ") && error.contains("--json-encoding"),
                    "{error}"
                );
            }
            [plain, avro] => assert_eq!(payload(None).ok().as_deref(), plain.or(avro), "{value}"),
        }
    }
}

#[test]
fn a_key_is_json_or_text_but_never_a_guess() {
    let (_, encoder) = registered(&[("a.avsc", r#""bytes""#)]);
    assert_eq!(encoder.encode_key(b"k-1").unwrap()[5..], *b"k-1");
    for key in ["é", "\"é\""] {
        assert!(encoder.encode_key(key.as_bytes()).unwrap_err().contains("--json-encoding"), "{key}");
    }
}

#[test]
fn any_text_in_an_output_is_read_as_a_uuid() {
    let (registry, _) = registered(&[("a.avsc", r#"{"type": "string", "logicalType": "uuid"}"#)]);
    assert_eq!(registry.decode(b"\0\0\0\0\x01\x06o-1", None), Some(json!("o-1")));
}

#[test]
fn a_protobuf_timestamp_may_be_in_milliseconds() {
    let text = r#"import "google/protobuf/timestamp.proto"; message M { required google.protobuf.Timestamp at = 1; }"#;
    let (registry, encoder) = registered(&[("a.proto", text)]);
    let bytes = encode(&encoder, &json!({"at": 1500})).unwrap();
    assert_eq!(registry.decode(&bytes, None), Some(json!({"at": "1970-01-01T00:00:01.500Z"})));
    assert!(encode(&encoder, &json!({"at": i64::MIN})).is_err());
    assert!(encode(&encoder, &json!({})).unwrap_err().contains("missing"));
    let extreme = [&[0, 0, 0, 0, 1, 0, 10, 16, 8][..], &[255; 8], &[127, 16, 255, 255, 255, 255, 7]].concat();
    assert!(registry.decode(&extreme, None).is_some());
}

/// The payload of a record whose only field has this type and this JSON.
fn only_field(type_: &Value, json: &str) -> Result<Vec<u8>, String> {
    let schema = json!({"type": "record", "name": "R", "fields": [{"name": "f", "type": type_}]});
    let (_, encoder) = registered(&[("a.avsc", &schema.to_string())]);
    let encoder = encoder.with_encoding(Some(JsonEncoding::NAMED[0].1));
    encoder.encode(format!(r#"{{"f": {json}}}"#).as_bytes()).map(|bytes| bytes[5..].to_vec())
}

#[test]
fn a_decimal_keeps_the_digits_that_a_double_lacks() {
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 18});
    for digits in [
        "99999999999999.99",
        "1.123456789012345678",
        "-1.000000000000000001",
        "19999999999999999999",
        "15e-1",
    ] {
        let quoted = only_field(&decimal, &format!("\"{digits}\"")).unwrap();
        assert_eq!(only_field(&decimal, digits), Ok(quoted), "{digits}");
    }
    let list = json!({"type": "array", "items": decimal});
    assert_eq!(only_field(&list, "[1.5, 1.50]"), only_field(&list, r#"["1.5", "1.5"]"#));
    assert!(only_field(&list, "[1.000000000000000001, 1.000000000000000002]").is_err());
}

#[test]
fn a_time_is_not_moved_or_cut_to_fit_its_type() {
    let date = json!({"type": "int", "logicalType": "date"});
    let [instant, local] = ["timestamp-millis", "local-timestamp-millis"]
        .map(|name| json!({"type": "long", "logicalType": name}));
    assert_eq!(only_field(&date, r#""1970-01-02""#), Ok(vec![2]));
    assert_eq!(only_field(&instant, r#""1970-01-01T02:00:00.001+02:00""#), Ok(vec![2]));
    assert_eq!(only_field(&json!(["null", date, instant]), r#""1970-01-01T00:00:00.001Z""#), Ok(vec![4, 2]));
    for type_ in [&date, &local] {
        assert!(only_field(type_, r#""1970-01-02T02:00:00+02:00""#).is_err(), "{type_}");
    }
}
