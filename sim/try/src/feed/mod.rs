//! Makes the records that an application is given.

mod input;
mod load;
mod template;

use bytes::Bytes;
use tribunal_engine::client::{Headers, ProducerRecord};
use tribunal_registry::{Encoder, Registry, Schema};

pub use self::input::{INPUT_FILE, Input, LINE_BYTES_MAX};
pub use self::load::{CALL_MAX, CALLS_MAX, Load};
pub(crate) use self::template::Template;

/// A trial sends no more.
pub const RECORDS_MAX: usize = 1_000_000;
/// So many lines are tried before the application starts.
const TRIED_LINES: usize = 10_000;

/// A record before and after its encoding.
pub(crate) struct Made {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    pub(crate) record: ProducerRecord,
    pub(crate) headers: Headers,
}

/// An input whose schemas are registered.
pub(crate) struct Maker {
    input: Input,
    of_keys: Option<Encoder>,
    of_values: Option<Encoder>,
}

impl Maker {
    /// # Errors
    /// If a line does not fit its schema, its key or its headers.
    pub(crate) fn new(input: &Input, registry: &Registry) -> Result<Maker, String> {
        let encoder = |part: &str, schema: &Option<Schema>| {
            let subject = format!("{}-{part}", input.topic);
            let encoder = schema.as_ref().map(|schema| registry.encoder(&subject, schema)).transpose()?;
            Ok::<_, String>(encoder.map(|encoder| encoder.with_encoding(input.json_encoding)))
        };
        let maker = Maker {
            input: input.clone(),
            of_keys: encoder("key", &input.key_schema)?,
            of_values: encoder("value", &input.schema)?,
        };
        (0..input.lines.len().min(TRIED_LINES))
            .try_for_each(|line| maker.make(line, 999_999_999).map(drop))?;
        Ok(maker)
    }

    pub(crate) fn make(&self, line: usize, number: u32) -> Result<Made, String> {
        let (input, (place, template)) = (&self.input, &self.input.lines[line]);
        let make = || {
            let value = template.fill(number);
            let key = input.key.fill_from(number, &value)?;
            let header = |(name, template): &(String, Template)| {
                Ok::<_, String>((name.clone().into(), Some(template.fill_from(number, &value)?.into())))
            };
            let headers = input.headers.iter().map(header).collect::<Result<_, _>>()?;
            let encoded_key = match &self.of_keys {
                Some(encoder) => encoder.encode_key(&key).map_err(|why| format!("its key: {why}"))?,
                None => key.clone(),
            };
            let encoded = self
                .of_values
                .as_ref()
                .map_or_else(|| Ok(value.clone()), |encoder| encoder.encode(&value))?;
            let record = ProducerRecord {
                key: Some(encoded_key.into()).filter(|key: &Bytes| !key.is_empty()),
                ..ProducerRecord::new(input.topic.clone(), encoded)
            };
            Ok(Made { key, value, record, headers })
        };
        make().map_err(|why: String| format!("line {place} of the input {}: {why}", input.topic))
    }
}
