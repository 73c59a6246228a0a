//! The schemas of `tribunal try`.

use std::fs;
use std::path::PathBuf;

use crate::command::{folder, tribunal};

/// Prints what the registry has, and exits.
const CLIENT: &str = r#"import os, urllib.request
with open("seen", "w") as seen:
    for path in "subjects", "config":
        print(urllib.request.urlopen(os.environ["KAFKA_SCHEMA_REGISTRY_URL"] + "/" + path).read().decode().strip(), file=seen)
raise SystemExit(1)
"#;

fn files(name: &str) -> PathBuf {
    let folder = folder(name);
    let price = r#"{"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}"#;
    let order = format!(
        r#"{{"type": "record", "name": "shop.Order", "fields": [{{"name": "to", "type": "Address"}}, {price}]}}"#
    );
    for (name, text) in [
        ("order.avsc", &*order),
        (
            "address.avsc",
            r#"{"type": "record", "name": "shop.Address", "fields": [{"name": "city", "type": "string"}]}"#,
        ),
        ("orders", r#"{"to": {"city": "Lyon"}, "price": "12"}"#),
        ("client.py", CLIENT),
    ] {
        fs::write(folder.join(name), text).expect("a file");
    }
    folder
}

#[test]
fn a_trial_registers_the_schema_of_any_topic_or_subject() {
    let folder = files("schemas-of-outputs");
    let schemas =
        "--schema order.avsc --schema invoices=order.avsc --schema subject:shop.Address=address.avsc";
    let options = "--json-encoding avro --compatibility NONE";
    let output = tribunal(
        &folder,
        &format!("try --port 0 --input orders=orders {schemas} {options} -- python3 client.py"),
    );
    let seen = fs::read_to_string(folder.join("seen")).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(
        seen,
        "[\"invoices-value\",\"orders-value\",\"shop.Address\"]\n{\"compatibilityLevel\":\"NONE\"}\n"
    );
}

#[test]
fn a_trial_guesses_neither_a_schema_nor_a_value() {
    let folder = files("schemas-in-doubt");
    for (schemas, says) in [
        (
            "--schema order.avsc",
            "field `price`: it is 12.0 as plain JSON, and 125.94 in Avro's JSON encoding",
        ),
        ("--schema order.avsc --schema address.avsc", "give only the file of the whole record"),
    ] {
        let output = tribunal(&folder, &format!("try --port 0 --input orders=orders {schemas} -- true"));
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && said.contains(says), "{said}");
    }
}
