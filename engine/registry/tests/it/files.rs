//! The files of schemas, and that of a registry.

use std::fs;

use serde_json::json;
use tribunal_registry::{MAX_SCHEMA_BYTES, Registry};

use crate::{AVRO, JSON, ORDERS, PROTO, encode, get, read, register, registered};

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
        ("a.avsc", &AVRO.replace("long", "lung"), "unknown reference: shop.lung"),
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
