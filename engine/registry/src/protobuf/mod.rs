//! Protobuf schemas, which clients send as the text of a `.proto` file or as its descriptor in Base64.

mod compare;
mod limits;
mod print;
mod values;

use std::collections::BTreeMap;
use std::io;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{Cardinality, FileDescriptor, Kind, MessageDescriptor};
use protox::file::{File, FileResolver, GoogleFileResolver};
use protox::{Compiler, Error};

use crate::walk::Declarations;

pub(crate) use compare::reads;
pub(crate) use print::{counts_entries, print, print_with_maps};
pub(crate) use values::{decode, encode};

/// The compiler searches the text for the line of each error. Above this product of declarations and bytes, it gets no text.
const MAX_SEARCH: usize = 10_000_000;

/// A file that clients import without a reference to it.
pub(crate) fn known(name: &str) -> Option<File> {
    let mut files = include_str!("known.txt").split("\n# ").filter_map(|file| file.split_once('\n'));
    match files.find(|(known, _)| *known == name) {
        Some((_, text)) => File::from_source(name, &format!("syntax = \"proto3\";{text}")).ok(),
        None => GoogleFileResolver::new().open_file(name).ok(),
    }
}

/// A file and its imports, which are within the limits.
pub(crate) struct Files {
    name: String,
    texts: BTreeMap<String, String>,
    descriptors: BTreeMap<String, FileDescriptorProto>,
    declarations: Declarations,
}

impl Files {
    pub(crate) fn load(name: &str, text: &str, mut texts: BTreeMap<String, String>) -> Result<Files, String> {
        texts.insert(name.to_owned(), text.to_owned());
        let (mut descriptors, mut declarations) = (BTreeMap::new(), Declarations::default());
        for (name, text) in &texts {
            let file = deserialize(text).map_or_else(|| parse(name, text), Ok)?;
            let file = FileDescriptorProto { name: Some(name.clone()), source_code_info: None, ..file };
            limits::check(name, &file, &mut declarations)?;
            descriptors.insert(name.clone(), file);
        }
        Ok(Files { name: name.to_owned(), texts, descriptors, declarations })
    }

    pub(crate) fn compile(self) -> Result<FileDescriptor, String> {
        let Files { name, mut texts, descriptors, declarations } = self;
        let compile = |resolver| {
            let mut compiler = Compiler::with_file_resolver(resolver);
            compiler.open_file(&name).map_err(|error| explain(&error))?;
            Ok::<_, String>(compiler.descriptor_pool())
        };
        let pool = compile(Resolver { texts: BTreeMap::new(), descriptors: descriptors.clone() }).map_err(
            |why| {
                texts.retain(|_, text| {
                    text.len() * declarations.0 <= MAX_SEARCH && deserialize(text).is_none()
                });
                let again = (!texts.is_empty()).then(|| compile(Resolver { texts, descriptors }));
                again.and_then(Result::err).unwrap_or(why)
            },
        )?;
        if let Some(entry) = pool.all_messages().find(|one| one.is_map_entry() && !is_pair(one)) {
            return Err(format!("{} is not the entry of a map", entry.full_name()));
        }
        pool.get_file_by_name(&name).ok_or_else(|| format!("{name} is not a name for a .proto file"))
    }
}

/// Gives the compiler the text of a file if it has that, so that an error has its line.
struct Resolver {
    texts: BTreeMap<String, String>,
    descriptors: BTreeMap<String, FileDescriptorProto>,
}

impl FileResolver for Resolver {
    fn open_file(&self, name: &str) -> Result<File, Error> {
        match (self.texts.get(name), self.descriptors.get(name)) {
            (Some(text), _) => File::from_source(name, text),
            // prost-reflect panics at another syntax.
            (_, Some(file)) if !matches!(file.syntax.as_deref(), None | Some("proto2" | "proto3")) => {
                Err(Error::new(io::Error::other(format!("{name}: only proto2 and proto3 are supported"))))
            }
            (_, Some(file)) => Ok(file.clone().into()),
            _ => known(name).ok_or_else(|| Error::file_not_found(name)),
        }
    }
}

fn parse(name: &str, text: &str) -> Result<FileDescriptorProto, String> {
    let mut file = FileDescriptorProto::from(File::from_source(name, text).map_err(|error| explain(&error))?);
    file.message_type.iter_mut().for_each(put_entries_last);
    Ok(file)
}

/// The indexes in the wire format count the messages of the registered text. The entry of a `map` field is none of them.
fn put_entries_last(message: &mut DescriptorProto) {
    message
        .nested_type
        .sort_by_key(|inner| inner.options.as_ref().is_some_and(|options| options.map_entry()));
    message.nested_type.iter_mut().for_each(put_entries_last);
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
    Ok(parse(name, text)?.dependency)
}

/// Only `Debug` has the file, the line and the column.
fn explain(error: &Error) -> String {
    format!("{:.1200}", if error.file().is_some() { format!("{error:?}") } else { error.to_string() })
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
