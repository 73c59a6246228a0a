//! What holds for any value and any bytes. The seed is in `.cargo/config.toml`.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use proptest::collection::{btree_map, vec};
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop_assert, prop_assert_eq, proptest};
use proptest::sample::{Index, select};
use serde_json::{Value, json};
use tribunal_registry::{Encoder, Registry};

use crate::{AVRO, JSON, ORDERS, PROTO, encode, get, register, registered};

static REGISTERED: LazyLock<[(Registry, Encoder); 3]> =
    LazyLock::new(|| ORDERS.map(|file| registered(&[file])));

fn order() -> impl Strategy<Value = Value> {
    fn with(parts: impl Strategy<Value = Vec<Value>>) -> impl Strategy<Value = Value> {
        let fields = (
            any::<i64>(),
            ".{0,8}",
            select(&["NEW", "PAID"][..]),
            btree_map(".{0,3}", any::<i32>(), 0..3),
            parts,
        );
        fields.prop_map(|(id, note, status, tags, parts)| {
            json!({"id": id, "note": note, "status": status, "tags": tags, "parts": parts})
        })
    }
    with(Just(Vec::new())).prop_recursive(3, 12, 3, |inner| with(vec(inner, 0..3)))
}

fn edits() -> impl Strategy<Value = Vec<(Index, u8)>> {
    vec((any::<Index>(), proptest::prop_oneof![0..20_u8, any::<u8>()]), 1..4)
}

fn edited(bytes: impl Into<Vec<u8>>, edits: &[(Index, u8)]) -> Vec<u8> {
    let mut bytes = bytes.into();
    edits.iter().for_each(|(index, byte)| *index.get_mut(&mut bytes) = *byte);
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn what_is_encoded_is_decoded(order in order()) {
        for (registry, encoder) in &*REGISTERED {
            prop_assert_eq!(registry.decode(&encode(encoder, &order).unwrap(), None), Some(order.clone()));
        }
    }

    #[test]
    fn no_record_causes_a_panic(order in order(), edits in edits(), bytes in vec(any::<u8>(), 0..40)) {
        for (registry, encoder) in &*REGISTERED {
            registry.decode(&edited(encode(encoder, &order).unwrap(), &edits), None);
            registry.decode(&[&[0, 0, 0, 0, 1], &bytes[..]].concat(), None);
            registry.decode(&bytes, Some(&edited([0, 0, 0, 0, 1, 0], &edits)));
            _ = encoder.encode(&edited(order.to_string(), &edits));
        }
    }

    #[test]
    fn no_schema_causes_a_panic(order in order(), edits in edits()) {
        let descriptor = get(&REGISTERED[1].0, "/schemas/ids/1?format=serialized");
        let descriptor = BASE64_STANDARD.decode(descriptor["schema"].as_str().unwrap()).unwrap();
        let text = |schema| String::from_utf8_lossy(&edited(schema, &edits)).into_owned();
        for (format, schema, like) in [
            ("AVRO", text(AVRO), 0),
            ("PROTOBUF", text(PROTO), 1),
            ("PROTOBUF", BASE64_STANDARD.encode(edited(descriptor, &edits)), 1),
            ("JSON", text(JSON), 2),
        ] {
            let registry = Registry::default();
            let response = register(&registry, "a", format, &schema);
            prop_assert!(response["id"] == 1 || response["error_code"] == 42201, "{}", response);
            register(&registry, "a", format, ORDERS[like].1);
            get(&registry, "/schemas/ids/1");
            get(&registry, "/schemas/ids/1?format=serialized");
            registry.decode(&encode(&REGISTERED[like].1, &order).unwrap(), None);
        }
    }

    #[test]
    fn no_request_causes_a_panic(
        method in select(&["GET", "POST", "PUT"][..]),
        path in "(/(subjects|schemas|ids|versions|config|schema|orders-value|-?[0-9]{1,11}|%.{0,3})){0,5}(\\?.{0,5})?",
        body in vec(any::<u8>(), 0..20),
    ) {
        let (status, _) = REGISTERED[0].0.respond(method, &path, &body);
        prop_assert!([200, 404, 405, 422].contains(&status));
    }
}
