//! From a descriptor to the text of a `.proto` file. Services, extensions and reserved fields are left out, and so are all
//! options but those that decide how a value is read, or into which class.

use prost_reflect::{
    Cardinality, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, Syntax,
};

/// A text in which each message has the index that it has in the descriptor.
pub(crate) fn print(file: &FileDescriptor) -> String {
    text(file, !counts_entries(file))
}

/// A text with `map` fields, in which the entries of maps have no indexes.
pub(crate) fn print_with_maps(file: &FileDescriptor) -> String {
    text(file, true)
}

/// Whether the entry of a map comes before another message, and so counts in its index.
pub(crate) fn counts_entries(file: &FileDescriptor) -> bool {
    let mut messages = file.parent_pool().all_messages().filter(|message| message.parent_file() == *file);
    messages.any(|message| !message.child_messages().is_sorted_by_key(|inner| inner.is_map_entry()))
}

/// A file with the groups of proto2 stays a descriptor.
fn text(file: &FileDescriptor, has_maps: bool) -> String {
    if file.parent_pool().all_messages().any(|message| message.fields().any(|field| field.is_group())) {
        return super::serialize(file);
    }
    let proto = file.file_descriptor_proto();
    let mut lines =
        vec![format!("syntax = \"proto{}\";", if file.syntax() == Syntax::Proto2 { 2 } else { 3 })];
    lines.extend(proto.package.iter().filter(|name| !name.is_empty()).map(|name| format!("package {name};")));
    for (index, name) in (0..).zip(&proto.dependency) {
        let public = if proto.public_dependency.contains(&index) { "public " } else { "" };
        lines.push(format!("import {public}{};", quoted(name)));
    }
    if let Some(options) = &proto.options {
        let names = [
            ("java_package", &options.java_package),
            ("java_outer_classname", &options.java_outer_classname),
        ];
        lines.extend(
            names
                .iter()
                .filter_map(|(key, name)| Some(format!("option {key} = {};", quoted(name.as_ref()?)))),
        );
        lines.extend(options.java_multiple_files.map(|many| format!("option java_multiple_files = {many};")));
    }
    lines.extend(file.messages().flat_map(|one| message(&one, has_maps)));
    lines.extend(file.enums().flat_map(|one| enumeration(&one)));
    lines.join("\n") + "\n"
}

fn block(head: &str, lines: impl IntoIterator<Item = String>) -> Vec<String> {
    let body = lines.into_iter().map(|line| format!("  {line}"));
    [format!("{head} {{")].into_iter().chain(body).chain(["}".to_owned()]).collect()
}

/// Without `has_maps`, the entry of a map is a message like the others, as Confluent's registry prints a descriptor.
fn message(outer: &MessageDescriptor, has_maps: bool) -> Vec<String> {
    let field = |label: &str, one: &FieldDescriptor| field(label, one, has_maps);
    let mut lines = Vec::from_iter(outer.is_map_entry().then(|| "option map_entry = true;".to_owned()));
    for one in outer.descriptor_proto().field.iter().filter_map(|one| outer.get_field_by_name(one.name())) {
        match one.containing_oneof().filter(|oneof| !oneof.is_synthetic()) {
            Some(oneof) if oneof.fields().next().as_ref() != Some(&one) => {}
            Some(oneof) => lines
                .extend(block(&format!("oneof {}", oneof.name()), oneof.fields().map(|one| field("", &one)))),
            None if one.is_map() && has_maps => lines.push(field("", &one)),
            None if one.cardinality() == Cardinality::Repeated => lines.push(field("repeated ", &one)),
            None if one.cardinality() == Cardinality::Required => lines.push(field("required ", &one)),
            None => {
                let optional =
                    one.containing_oneof().is_some() || outer.parent_file().syntax() == Syntax::Proto2;
                lines.push(field(if optional { "optional " } else { "" }, &one));
            }
        }
    }
    let nested = outer.child_messages().filter(|inner| !(has_maps && inner.is_map_entry()));
    lines.extend(nested.flat_map(|inner| message(&inner, has_maps)));
    lines.extend(outer.child_enums().flat_map(|inner| enumeration(&inner)));
    block(&format!("message {}", outer.name()), lines)
}

fn field(label: &str, field: &FieldDescriptor, has_maps: bool) -> String {
    let proto = field.field_descriptor_proto();
    let mut options = Vec::new();
    options.extend(
        proto.options.as_ref().and_then(|options| options.packed).map(|packed| format!("packed = {packed}")),
    );
    options.extend(proto.default_value.as_ref().map(|default| match field.kind() {
        Kind::String => format!("default = {}", quoted(default)),
        Kind::Bytes => format!("default = \"{default}\""),
        _ => format!("default = {default}"),
    }));
    if !field.json_name().eq_ignore_ascii_case(&field.name().replace('_', "")) {
        options.push(format!("json_name = {}", quoted(field.json_name())));
    }
    let options = if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) };
    let type_ = match field.kind() {
        Kind::Message(entry) if field.is_map() && has_maps => {
            format!("map<{}>", entry.fields().map(|part| name(&part.kind())).collect::<Vec<_>>().join(", "))
        }
        kind => name(&kind),
    };
    format!("{label}{type_} {} = {}{options};", field.name(), field.number())
}

fn name(kind: &Kind) -> String {
    let full_name = matches!(kind, Kind::Message(_) | Kind::Enum(_));
    format!("{}{kind:?}", if full_name { "." } else { "" })
}

fn enumeration(one: &EnumDescriptor) -> Vec<String> {
    let proto = one.enum_descriptor_proto();
    let alias = proto
        .options
        .iter()
        .filter(|options| options.allow_alias())
        .map(|_| "option allow_alias = true;".into());
    let values = proto.value.iter().map(|value| format!("{} = {};", value.name(), value.number()));
    block(&format!("enum {}", one.name()), alias.chain(values))
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.as_bytes().escape_ascii())
}
