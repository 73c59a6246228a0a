//! Protobuf schemas, which clients send as the text of a `.proto` file or as its descriptor in Base64.

mod print;
mod values;

use std::collections::BTreeMap;
use std::io;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{Cardinality, FileDescriptor, Kind, MessageDescriptor, ReflectMessage, Value};
use protox::file::{File, FileResolver, GoogleFileResolver};
use protox::{Compiler, Error};

use crate::MAX_DEPTH;

pub(crate) use print::print;
pub(crate) use values::{decode, encode};

/// A file that clients import without a reference to it.
pub(crate) fn known(name: &str) -> Option<File> {
    let mut files = include_str!("known.txt").split("\n# ").filter_map(|file| file.split_once('\n'));
    match files.find(|(known, _)| *known == name) {
        Some((_, text)) => File::from_source(name, &format!("syntax = \"proto3\";{text}")).ok(),
        None => GoogleFileResolver::new().open_file(name).ok(),
    }
}

struct Files(BTreeMap<String, String>);

impl FileResolver for Files {
    fn open_file(&self, name: &str) -> Result<File, Error> {
        let Some(text) = self.0.get(name) else {
            return known(name).ok_or_else(|| Error::file_not_found(name));
        };
        let file = match deserialize(text) {
            Some(file) => FileDescriptorProto { name: Some(name.to_owned()), ..file }.into(),
            None => File::from_source(name, text)?,
        };
        let refuse = |why: String| Err(Error::new(io::Error::other(format!("{name}: {why}"))));
        let proto = file.file_descriptor_proto();
        // prost-reflect panics at another syntax, and has no limit for the depth of an option.
        if !matches!(proto.syntax.as_deref(), None | Some("proto2" | "proto3")) {
            return refuse("only proto2 and proto3 are supported".to_owned());
        }
        if has_deep_option(&Value::Message(proto.transcode_to_dynamic())) {
            return refuse(format!("an option may have {MAX_DEPTH} messages"));
        }
        Ok(file)
    }
}

fn has_deep_option(value: &Value) -> bool {
    match value {
        Value::List(items) => items.iter().any(has_deep_option),
        Value::Message(part) if part.descriptor().name() == "UninterpretedOption" => {
            let option: UninterpretedOption = part.transcode_to().unwrap_or_default();
            option.name.len() + option.aggregate_value().matches(['{', '<']).count() > MAX_DEPTH
        }
        Value::Message(part) => part.fields().any(|(_, value)| has_deep_option(value)),
        _ => false,
    }
}

pub(crate) fn compile(
    name: &str,
    text: &str,
    mut imports: BTreeMap<String, String>,
) -> Result<FileDescriptor, String> {
    imports.insert(name.to_owned(), text.to_owned());
    let mut compiler = Compiler::with_file_resolver(Files(imports));
    compiler.open_file(name).map_err(|error| explain(&error))?;
    let pool = compiler.descriptor_pool();
    if let Some(entry) = pool.all_messages().find(|one| one.is_map_entry() && !is_pair(one)) {
        return Err(format!("{} is not the entry of a map", entry.full_name()));
    }
    pool.get_file_by_name(name).ok_or_else(|| format!("{name} is not a name for a .proto file"))
}

/// prost-reflect does not check the entry of a map in a descriptor, and panics when it decodes a wrong one.
fn is_pair(entry: &MessageDescriptor) -> bool {
    let key =
        |kind| !matches!(kind, Kind::Double | Kind::Float | Kind::Bytes | Kind::Message(_) | Kind::Enum(_));
    entry.fields().map(|field| field.number()).eq([1, 2])
        && entry.fields().all(|field| field.cardinality() == Cardinality::Optional)
        && key(entry.map_entry_key_field().kind())
}

pub(crate) fn imports(name: &str, text: &str) -> Result<Vec<String>, String> {
    let file = File::from_source(name, text).map_err(|error| explain(&error))?;
    Ok(FileDescriptorProto::from(file).dependency)
}

/// Only `Debug` has the file, the line and the column.
fn explain(error: &Error) -> String {
    if error.file().is_some() { format!("{error:?}") } else { error.to_string() }
}

/// The first message, or the one with a name, which may have its package.
pub(crate) fn message_named(
    file: &FileDescriptor,
    wanted: Option<&str>,
) -> Result<MessageDescriptor, String> {
    let Some(wanted) = wanted else {
        return file.messages().next().ok_or_else(|| "it has no message".to_owned());
    };
    let names = [format!("{}.{wanted}", file.package_name()), wanted.to_owned()];
    let mut found = names.iter().filter_map(|name| file.parent_pool().get_message_by_name(name));
    found.find(|message| message.parent_file() == *file).ok_or_else(|| {
        let names: Vec<_> = file.messages().map(|message| message.name().to_owned()).collect();
        format!("it has no message {wanted}: write one of {} after the #", names.join(", "))
    })
}

pub(crate) fn deserialize(text: &str) -> Option<FileDescriptorProto> {
    let bytes = BASE64_STANDARD.decode(text).ok().filter(|bytes| !bytes.is_empty())?;
    FileDescriptorProto::decode(&bytes[..]).ok()
}

pub(crate) fn serialize(file: &FileDescriptor) -> String {
    let file = FileDescriptorProto { source_code_info: None, ..file.file_descriptor_proto().clone() };
    BASE64_STANDARD.encode(file.encode_to_vec())
}
