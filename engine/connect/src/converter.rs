//! Converters: between the values of connectors and the bytes of records.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;

use crate::{Data, Schema, Value};

/// `key.converter` or `value.converter`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Converter {
    /// `StringConverter`, in UTF-8.
    String,
    /// `ByteArrayConverter`.
    Bytes,
    /// `JsonConverter`.
    Json {
        /// `schemas.enable`: records are `{"schema":..,"payload":..}`.
        schemas: bool,
    },
}

impl Converter {
    /// The name of Kafka's class.
    #[must_use]
    pub fn class(self) -> &'static str {
        match self {
            Converter::String => "org.apache.kafka.connect.storage.StringConverter",
            Converter::Bytes => "org.apache.kafka.connect.converters.ByteArrayConverter",
            Converter::Json { .. } => "org.apache.kafka.connect.json.JsonConverter",
        }
    }

    /// The bytes of a key or a value.
    ///
    /// # Errors
    /// Why this converter cannot write it.
    pub fn write(self, data: &Data) -> Result<Option<Bytes>, String> {
        Ok(Some(match (self, &data.value) {
            (Converter::Json { .. }, Value::Null) if data.schema.is_none() => return Ok(None),
            (Converter::String | Converter::Bytes, Value::Null) => return Ok(None),
            (Converter::String, _) => data.to_string().into(),
            (Converter::Bytes, Value::Bytes(bytes)) => bytes.clone(),
            (Converter::Bytes, _) => {
                return Err(
                    "ByteArrayConverter writes only bytes; use JsonConverter or StringConverter".to_owned()
                );
            }
            (Converter::Json { schemas: false }, value) => value.to_json().into(),
            (Converter::Json { schemas: true }, value) => {
                let schema = data.schema.as_ref().map_or("null", Schema::as_json);
                [r#"{"schema":"#, schema, r#","payload":"#, &value.to_json(), "}"].concat().into()
            }
        }))
    }

    /// What the bytes of a key or a value mean.
    ///
    /// # Errors
    /// Why this converter cannot read them.
    pub fn read(self, bytes: Option<&Bytes>) -> Result<Data, String> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        let primitive = |name, value| Ok(Data { schema: Some(Schema::primitive(name, true)), value });
        match self {
            Converter::String => primitive("string", String::from_utf8_lossy(bytes).into_owned().into()),
            Converter::Bytes => primitive("bytes", Value::Bytes(bytes.clone())),
            Converter::Json { schemas } => {
                let json =
                    serde_json::from_slice(bytes).map_err(|error| format!("it is not JSON: {error}"))?;
                if schemas { from_envelope(&json) } else { Ok(json.into()) }
            }
        }
    }
}

fn from_envelope(json: &Value) -> Result<Data, String> {
    match (json, json.get("schema"), json.get("payload")) {
        (Value::Struct(fields), Some(schema), Some(payload)) if fields.len() == 2 => {
            let mut value = payload.clone();
            decode_bytes(schema, &mut value)?;
            Ok(Data { schema: (*schema != Value::Null).then(|| Schema::new(schema)), value })
        }
        _ => Err("JsonConverter with schemas.enable=true needs exactly the fields \"schema\" and \"payload\"; for plain JSON, \
             set schemas.enable=false"
            .to_owned()),
    }
}

/// Decodes the strings that the schema declares as bytes.
fn decode_bytes(schema: &Value, value: &mut Value) -> Result<(), String> {
    match (&mut *value, schema.get("fields").or(schema.get("items"))) {
        (Value::String(text), _) if schema.get("type").and_then(Value::as_str) == Some("bytes") => {
            let bytes = BASE64.decode(text).map_err(|_| "a field of the type bytes is not in Base64")?;
            *value = Value::Bytes(bytes.into());
        }
        (Value::Array(items), Some(schema)) => {
            items.iter_mut().try_for_each(|item| decode_bytes(schema, item))?;
        }
        (Value::Struct(fields), Some(Value::Array(schemas))) => {
            for (name, field) in fields {
                let is_its = |schema: &&Value| schema.get("field").and_then(Value::as_str) == Some(name);
                schemas.iter().find(is_its).map_or(Ok(()), |schema| decode_bytes(schema, field))?;
            }
        }
        _ => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const WITH_SCHEMAS: Converter = Converter::Json { schemas: true };

    fn value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<i32>().prop_map(|number| Value::Float(f64::from(number) / 4.0)),
            ".*".prop_map(Value::from),
        ];
        leaf.prop_recursive(3, 20, 4, |inner| {
            let field = (".*".prop_map(|name: String| name.into()), inner.clone());
            prop_oneof![
                prop::collection::vec(inner, 0..4).prop_map(Value::Array),
                prop::collection::vec(field, 0..4).prop_map(Value::Struct),
            ]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn json_reads_what_it_wrote(value in value(), schemas: bool) {
            let (converter, data) = (Converter::Json { schemas }, Data::from(value));
            prop_assert_eq!(converter.read(converter.write(&data).unwrap().as_ref()), Ok(data));
        }
    }

    #[test]
    fn a_line_of_the_quickstart_is_written_as_kafka_writes_it() {
        let line = Data { schema: Some(Schema::primitive("string", false)), value: "foo".into() };
        let written = WITH_SCHEMAS.write(&line).unwrap().unwrap();
        assert_eq!(written, r#"{"schema":{"type":"string","optional":false},"payload":"foo"}"#);
        assert_eq!(Converter::String.write(&line).unwrap().unwrap(), "foo");
        assert!(Converter::Bytes.write(&line).unwrap_err().contains("only bytes"));
    }

    #[test]
    fn a_tombstone_stays_null() {
        for converter in [Converter::String, Converter::Bytes, WITH_SCHEMAS] {
            assert_eq!(converter.write(&Data::default()), Ok(None));
            assert_eq!(converter.read(None), Ok(Data::default()));
        }
    }

    #[test]
    fn a_schema_says_which_strings_are_bytes() {
        let json = r#"{"schema":{"type":"struct","fields":[{"type":"bytes","field":"raw"},{"type":"string","field":"text"}]},
            "payload":{"raw":"aGk=","text":"aGk=","none":null}}"#;
        assert_eq!(WITH_SCHEMAS.read(Some(&json.into())).unwrap().to_string(), "Struct{raw=hi,text=aGk=}");
    }

    #[test]
    fn what_cannot_be_read_says_why() {
        let problem = |text: String| WITH_SCHEMAS.read(Some(&text.into())).unwrap_err();
        assert!(problem(r#"{"id":1}"#.to_owned()).contains("schemas.enable=false"));
        assert!(problem("plain".to_owned()).contains("not JSON"));
        assert!(problem("[".repeat(100_000)).contains("recursion limit"));
    }
}
