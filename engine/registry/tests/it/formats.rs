//! Encoding and decoding.

use serde_json::{Value, json};

use crate::{AVRO, ORDERS, PROTO, encode, get, registered};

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
    // The entry of the map comes before `Line`.
    assert_eq!(encode(&encoder, &line).unwrap(), b"\0\0\0\0\x01\x04\0\x02\n\x01a");
    let guid: uuid::Uuid = get(&registry, "/schemas/ids/1")["guid"].as_str().unwrap().parse().unwrap();
    let header = [&[1], &guid.as_bytes()[..], &[4, 0, 2]].concat();
    assert_eq!(registry.decode(b"\n\x01a", Some(&header)), Some(line));
    assert_eq!(
        registry.decode(&[0, 0, 0, 0, 1, 0], None),
        Some(json!({"id": 0, "status": "NEW", "tags": {}, "parts": []}))
    );
    assert_eq!(registry.decode(&[0, 0, 0, 0, 2, 0], None), None);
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
