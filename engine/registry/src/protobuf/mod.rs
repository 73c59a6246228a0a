//! Protobuf schemas, which clients send as the text of a `.proto` file or as its descriptor in Base64.

mod print;
mod values;

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{FileDescriptor, MessageDescriptor};
use protox::file::{File, FileResolver, GoogleFileResolver};
use protox::{Compiler, Error};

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
        match deserialize(text) {
            Some(file) => Ok(FileDescriptorProto { name: Some(name.to_owned()), ..file }.into()),
            None => File::from_source(name, text),
        }
    }
}

pub(crate) fn compile(
    name: &str,
    text: &str,
    mut imports: BTreeMap<String, String>,
) -> Result<FileDescriptor, String> {
    imports.insert(name.to_owned(), text.to_owned());
    let mut compiler = Compiler::with_file_resolver(Files(imports));
    // Only `Debug` has the file, the line and the column.
    compiler.open_file(name).map_err(|error| format!("{error:?}"))?;
    compiler
        .descriptor_pool()
        .get_file_by_name(name)
        .ok_or_else(|| format!("{name} is not a name for a .proto file"))
}

pub(crate) fn imports(name: &str, text: &str) -> Result<Vec<String>, String> {
    let file = File::from_source(name, text).map_err(|error| format!("{error:?}"))?;
    Ok(FileDescriptorProto::from(file).dependency)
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
