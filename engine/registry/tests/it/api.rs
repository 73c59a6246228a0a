//! Confluent's REST API.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use tribunal_registry::{Level, MAX_REFERENCES, MAX_REQUEST_BYTES, MAX_SCHEMA_BYTES, Registry};

use crate::{AVRO, PROTO, get, post, register};

#[test]
fn the_same_schema_has_the_same_id_under_every_subject() {
    let registry = Registry::with_level(Level::None);
    let ids =
        [("a", r#""int""#), ("a", AVRO), ("b%2Fc", &AVRO.replace(' ', "")), ("a", r#"{"type": "int"}"#)]
            .map(|(subject, schema)| register(&registry, subject, "AVRO", schema)["id"].clone());
    assert_eq!(ids, [1, 2, 2, 1]);
    assert_eq!(get(&registry, "/subjects"), json!(["a", "b/c"]));
    assert_eq!(get(&registry, "/subjects/a/versions"), json!([1, 2]));
    assert_eq!(get(&registry, "/subjects/a/versions/1/schema"), "int");
    assert_eq!(get(&registry, "/schemas/ids/2/subjects"), json!(["a", "b/c"]));
    let latest = get(&registry, "/subjects/a/versions/latest");
    assert_eq!(latest["schema"], AVRO);
    assert_eq!(post(&registry, "/subjects/a?normalize=true", &json!({"schema": AVRO})), latest);
    assert_eq!(get(&registry, &format!("/schemas/guids/{}", latest["guid"].as_str().unwrap())), latest);
}

#[test]
fn errors_have_confluents_codes() {
    let registry = Registry::default();
    register(&registry, "a", "AVRO", AVRO);
    let large = json!({"schema": format!("{AVRO}{}", " ".repeat(MAX_SCHEMA_BYTES))}).to_string();
    for (method, path, body, status, code) in [
        ("GET", "/subjects/b/versions", "", 404, 40401),
        ("POST", "/subjects/b", r#"{"schema": "\"int\""}"#, 404, 40401),
        ("GET", "/subjects/a/versions/2", "", 404, 40402),
        ("POST", "/subjects/a", r#"{"schema": "\"int\""}"#, 404, 40403),
        ("GET", "/schemas/ids/2", "", 404, 40403),
        ("GET", "/config/a", "", 404, 40408),
        ("GET", "/associations/resources/-/a", "", 404, 404),
        ("DELETE", "/subjects/a", "", 405, 405),
        ("POST", "/subjects/a/versions", &" ".repeat(MAX_REQUEST_BYTES + 1), 413, 413),
        ("POST", "/subjects/a/versions", r#"{"schema": "\"integer\""}"#, 422, 42201),
        ("POST", "/subjects/a/versions", &large, 422, 42201),
        ("GET", "/subjects/a/versions/0", "", 422, 42202),
    ] {
        let response = registry.respond(method, path, body.as_bytes());
        assert_eq!((response.0, &response.1["error_code"]), (status, &json!(code)), "{method} {path}");
    }
}

#[test]
fn protobuf_is_served_as_text_and_as_a_descriptor_however_it_came() {
    let old = r#"syntax = "proto2"; option java_package = "a.b";
        message M { required string a = 1 [default = "\"é\n"]; repeated int32 b = 2 [packed = true];
        message N {} map<int32, N> c = 3; message O {} optional bytes d = 4 [default = "\001\"", json_name = "e"]; }"#;
    for text in [PROTO, old] {
        let descriptor = |text: &str| {
            let registry = Registry::default();
            register(&registry, "a", "PROTOBUF", text);
            get(&registry, "/schemas/ids/1?format=serialized")["schema"].as_str().unwrap().to_owned()
        };
        let registry = Registry::default();
        assert_eq!(register(&registry, "a", "PROTOBUF", &descriptor(text))["id"], 1);
        assert_eq!(register(&registry, "b", "PROTOBUF", text)["id"], 1);
        let printed = get(&registry, "/schemas/ids/1")["schema"].as_str().unwrap().to_owned();
        assert!(printed.starts_with("syntax"), "{printed}");
        assert_eq!(descriptor(&printed), descriptor(text), "{printed}");
    }
}

#[test]
fn the_descriptor_of_an_edition_is_shared_but_not_decoded() {
    let registry = Registry::default();
    let descriptor = BASE64_STANDARD.encode(b"\x22\x03\x0a\x01M\x62\x08editions");
    assert_eq!(register(&registry, "a", "PROTOBUF", &descriptor)["id"], 1);
    assert_eq!(get(&registry, "/schemas/ids/1?format=serialized")["schema"], descriptor);
    assert_eq!(registry.decode(&[0, 0, 0, 0, 1, 0], None), None);
}

#[test]
fn an_avro_reference_stays_at_the_version_that_was_the_latest() {
    let registry = Registry::with_level(Level::None);
    let status = |symbol| json!({"type": "enum", "name": "a.Status", "symbols": [symbol]}).to_string();
    register(&registry, "status", "AVRO", &status("OLD"));
    let references = json!([{"name": "a.Status", "subject": "status", "version": -1}]);
    post(
        &registry,
        "/subjects/a/versions",
        &json!({"schema": r#"["null", "a.Status"]"#, "references": references}),
    );
    assert_eq!(register(&registry, "status", "AVRO", &status("NEW"))["version"], 2);
    assert_eq!(registry.decode(&[0, 0, 0, 0, 2, 2, 0], None), Some(json!("OLD")));
}

#[test]
fn an_avro_schema_with_references_is_found_with_their_types_in_place() {
    let registry = Registry::default();
    let status = json!({"type": "enum", "name": "a.Status", "symbols": ["NEW"]});
    register(&registry, "status", "AVRO", &status.to_string());
    let references = json!([{"name": "a.Status", "subject": "status", "version": 1}]);
    post(
        &registry,
        "/subjects/a/versions",
        &json!({"schema": r#"["null", "a.Status"]"#, "references": references}),
    );
    assert_eq!(
        post(&registry, "/subjects/a", &json!({"schema": json!(["null", status]).to_string()}))["id"],
        2
    );
}

#[test]
fn avro_schemas_that_differ_in_a_default_or_a_property_have_different_ids() {
    let registry = Registry::with_level(Level::None);
    let changes = [
        ("", ""),
        ("\"default\": \"NEW", "\"default\": \"PAID"),
        ("\"long\"", r#"{"type": "long", "unit": "s"}"#),
        ("shop", "shops"),
    ];
    let ids =
        changes.map(|(old, new)| register(&registry, "a", "AVRO", &AVRO.replace(old, new))["id"].clone());
    assert_eq!(ids, [1, 2, 3, 4]);
}

#[test]
fn a_chain_of_references_has_a_limit() {
    let registry = Registry::default();
    register(&registry, "0", "PROTOBUF", "message M0 {}");
    for link in 1..=MAX_REFERENCES + 1 {
        let before = (link - 1).to_string();
        let body = json!({
            "schemaType": "PROTOBUF",
            "schema": format!("import \"{before}\"; message M{link} {{}}"),
            "references": [{"name": before, "subject": before, "version": 1}],
        });
        let response = post(&registry, &format!("/subjects/{link}/versions"), &body);
        assert_eq!(response["error_code"] == 42201, link > MAX_REFERENCES, "{response}");
    }
}

#[test]
fn deep_schemas_end_neither_the_stack_nor_our_patience() {
    let registry = Registry::default();
    let doubling = (1..2000).map(|level| {
        let fields = ["a", "b"].map(|name| json!({"name": name, "type": format!("R{}", level - 1)}));
        json!({"type": "record", "name": format!("R{level}"), "fields": fields})
    });
    let records: Vec<_> =
        [json!({"type": "record", "name": "R0", "fields": []})].into_iter().chain(doubling).collect();
    assert_eq!(register(&registry, "a", "AVRO", &json!(records).to_string())["id"], 1);
    assert_eq!(registry.decode(&[0, 0, 0, 0, 1, 80], None), None);

    let option = r#"import "google/protobuf/descriptor.proto"; message M { optional M m = 1; }
        extend google.protobuf.FileOptions { optional M m = 5000; } option (m)"#;
    let deep = |open: &str, close: &str| open.repeat(50_000) + &close.repeat(50_000);
    for (format, schema) in [
        ("AVRO", deep("[", "]")),
        ("JSON", deep("[", "]")),
        ("PROTOBUF", deep("message M {", "}")),
        ("PROTOBUF", format!("{option} = {{ {} }};", deep("m {", "}"))),
        ("PROTOBUF", format!("{option} = {{ {} }};", deep("m < /* > */", ">"))),
        ("PROTOBUF", format!("{option}{} = {{}};", deep(".m", ""))),
    ] {
        assert_eq!(register(&registry, "b", format, &schema)["error_code"], 42201, "{schema:.200}");
    }
}
