//! The files of schemas, and that of a registry.

use std::fs;

use serde_json::json;
use tribunal_registry::{MAX_SCHEMA_BYTES, Registry};

use crate::{AVRO, JSON, ORDERS, PROTO, encode, get, post, read, register, registered, set_level};

#[test]
fn a_registry_outlives_a_crash_at_any_byte() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("schemas");
    register(&Registry::open(&file).unwrap(), "a", "AVRO", r#""int""#);
    let whole = fs::read(&file).unwrap();
    for length in 0..=whole.len() {
        fs::write(&file, &whole[..length]).unwrap();
        let id = register(&Registry::open(&file).unwrap(), "b", "JSON", JSON)["id"].clone();
        assert_eq!(id, if length == whole.len() { 2 } else { 1 });
        assert_eq!(get(&Registry::open(&file).unwrap(), &format!("/schemas/ids/{id}"))["schema"], JSON);
    }
}

#[test]
fn a_file_that_is_in_use_or_of_another_format_is_left_alone() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("schemas");
    let first = Registry::open(&file).unwrap();
    assert!(Registry::open(&file).unwrap_err().to_string().contains("another registry"));
    drop(first);
    for content in ["tribunal schema registry, format 2\n", "tribunal schema registry, format 1\n{\n"] {
        fs::write(&file, content).unwrap();
        assert!(Registry::open(&file).is_err());
        assert_eq!(fs::read_to_string(&file).unwrap(), content);
    }
}

#[test]
fn levels_are_kept() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Registry::open(&folder.path().join("schemas")).unwrap();
    for (path, level) in [("/config", "FULL"), ("/config/a", "NONE"), ("/config/b", "FORWARD")] {
        set_level(&open(), path, level);
    }
    assert_eq!(open().respond("DELETE", "/config/b", b""), (200, json!({"compatibilityLevel": "FORWARD"})));
    let levels = ["a", "b"].map(|name| get(&open(), &format!("/config/{name}?defaultToGlobal=true")));
    assert_eq!(levels.map(|body| body["compatibilityLevel"].clone()), ["NONE", "FULL"]);
}

#[test]
fn what_an_earlier_release_stored_keeps_its_ids_and_guids() {
    // The first two are equal today, the third is incompatible with them, and the fourth is no longer valid.
    let texts = [("string", "f"), (r#"{"type": "string"}"#, "f"), ("int", "f"), ("int", "f-1")].map(
        |(type_, name)| {
            let type_ = serde_json::from_str(type_).unwrap_or(json!(type_));
            json!({"type": "record", "name": "R", "fields": [{"name": name, "type": type_}]})
        },
    );
    let guid = |id| uuid::Uuid::from_u128(id).to_string();
    let lines = (1..).zip(&texts).map(|(id, text)| {
        let source = json!({"schema": text.to_string(), "schemaType": null, "references": null});
        format!("{}\n", json!({"subject": "a", "version": id, "id": id, "guid": guid(id), "source": source}))
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "tribunal schema registry, format 1\n".to_owned() + &lines.collect::<String>()).unwrap();
    let registry = Registry::open(file.path()).unwrap();
    for (id, text) in (1..).zip(&texts) {
        assert_eq!(register(&registry, "a", "AVRO", &text.to_string())["guid"], guid(id));
    }
    for (id, text) in (1..).zip(&texts[..3]) {
        assert_eq!(post(&registry, "/subjects/a", &json!({"schema": format!("{text:#}")}))["id"], id);
        assert_eq!(register(&registry, &format!("b{id}"), "AVRO", &format!("{text:#}"))["id"], id);
    }
    let refusal = register(&registry, "a", "AVRO", r#""int""#)["message"].to_string();
    assert!(
        refusal.contains("version 4 of the subject 'a' cannot be checked") && refusal.contains("f-1"),
        "{refusal}"
    );
}

#[test]
fn what_avro_for_java_accepts_is_accepted() {
    let text = r#"/* A fault. */ {"type": "error", "name": "E", "namespace": "my-db.shop", "doc": "a \" // b", "fields": [ // "
        {"name": "a", "type": {"type": "bytes", "logicalType": "decimal"}},
        {"name": "b", "type": {"type": "bytes", "logicalType": "decimal", "precision": "10"}},
        {"name": "c", "type": {"type": "int", "logicalType": 1}, "default": null}]}"#;
    let (registry, encoder) = registered(&[("a.avsc", text)]);
    let value = json!({"a": "12", "b": "1.5", "c": 1});
    assert_eq!(registry.decode(&encode(&encoder, &value).unwrap(), None), Some(value));
    assert_eq!(get(&registry, "/schemas/ids/1/schema")["doc"], "a \" // b");
}

#[test]
fn a_named_type_is_found_in_the_files_beside_the_schema() {
    let record = |name, type_| json!({"type": "record", "name": name, "namespace": "shop", "fields": [{"name": "to", "type": type_}]});
    let (order, address) =
        (record("Order", json!("shop.Address")).to_string(), record("Address", json!("City")).to_string());
    let city = record("City", json!("string"));
    let (other, copy) =
        (record("City", json!("int")), record("Copy", record("City", json!("long"))).to_string());
    let city_text = city.to_string();
    let files = [
        ("o.avsc", &*order),
        ("a.avsc", &address),
        ("b.avsc", &copy),
        ("c.avsc", &city_text),
        ("d.avsc", "{"),
    ];
    let (registry, encoder) = registered(&files);
    let value = json!({"to": {"to": {"to": "Lyon"}}});
    assert_eq!(registry.decode(&encode(&encoder, &value).unwrap(), None), Some(value));
    let generated = record("Order", record("Address", city)).to_string();
    assert_eq!(post(&registry, "/subjects/orders-value", &json!({"schema": generated}))["id"], 1);

    let error = read(&[&files[..], &[("e.avsc", &other.to_string())]].concat()).unwrap_err();
    assert!(error.contains("e.avsc define shop.City differently"), "{error}");
    let error = read(&[files[0], files[4]]).unwrap_err();
    assert!(
        error.contains("shop.Address is not defined") && error.contains("d.avsc was left out"),
        "{error}"
    );
}

#[test]
fn a_phone_number_needs_no_reference() {
    let text =
        r#"import "google/type/phone_number.proto"; message M { optional google.type.PhoneNumber n = 1; }"#;
    let registry = Registry::default();
    assert_eq!(register(&registry, "a", "PROTOBUF", text)["id"], 1);
    let decoded = registry.decode(b"\0\0\0\0\x01\0\x0a\x08\x12\x03\x12\x017\x1a\x012", None);
    assert_eq!(
        decoded,
        Some(json!({"n": {"short_code": {"region_code": "", "number": "7"}, "extension": "2"}}))
    );
}

#[test]
fn a_byte_order_mark_and_crlf_are_fine() {
    for (name, text) in ORDERS {
        read(&[(name, &format!("\u{feff}{}", text.replace('\n', "\r\n")))]).unwrap();
    }
}

#[test]
fn an_error_says_where_and_what_to_do() {
    for (name, text, wanted) in [
        ("a.txt", AVRO, "a.txt: the name of a schema must end in"),
        ("a.json", AVRO, "must end in .avsc"),
        ("a.avsc", "{\n\"type\" 1}", "a.avsc: expected `:` at line 2 column 8"),
        ("a.avsc", &AVRO.replace("long", "lung"), "the type shop.lung is not defined; define it in"),
        ("a.avsc", &" ".repeat(MAX_SCHEMA_BYTES + 1), "may have 1048576 bytes"),
        ("a.proto", &PROTO.replace("sint64", "lung"), "a.proto:4:3: "),
        ("a.proto", &PROTO.replace("= 1;", "= 1"), "a.proto:5:3: "),
        ("a.proto#Bill", PROTO, "no message Bill: write one of Order"),
        ("a.proto", r#"import "b.proto";"#, "the import b.proto is not in"),
        ("a.proto", r#"import "a.proto";"#, "import cycle"),
    ] {
        let error = read(&[(name, text)]).unwrap_err();
        assert!(error.contains(wanted), "{error}");
    }
}

#[test]
fn imports_become_references_unless_every_client_has_them() {
    let order = r#"import "common/total.proto"; message Order { optional Total total = 1; }"#;
    let total = r#"import "google/type/money.proto"; message Total { optional google.type.Money net = 1; }"#;
    let (registry, encoder) = registered(&[("shop/order.proto", order), ("common/total.proto", total)]);
    let reference = json!({"name": "common/total.proto", "subject": "common/total.proto", "version": 1});
    assert_eq!(get(&registry, "/schemas/ids/2")["references"], json!([reference]));
    let value = json!({"total": {"net": {"currency_code": "EUR", "units": 3, "nanos": 0}}});
    assert_eq!(registry.decode(&encode(&encoder, &value).unwrap(), None), Some(value));
}

#[test]
fn every_known_import_compiles() {
    for name in
        include_str!("../../src/protobuf/known.txt").lines().filter_map(|line| line.strip_prefix("# "))
    {
        read(&[("a.proto", &format!("import \"{name}\"; message M {{}}"))]).unwrap();
    }
}
