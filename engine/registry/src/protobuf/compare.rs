//! Whether one file can read what another has written, by the rules of Confluent's registry.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{
    Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, OneofDescriptor, Syntax,
};

use crate::walk::{Budget, Mismatch};

/// The reader's message and the writer's.
type Pair = (MessageDescriptor, MessageDescriptor);

pub(crate) fn reads(
    reader: &FileDescriptor,
    writer: &FileDescriptor,
    budget: &mut Budget,
) -> Result<(), Mismatch> {
    let (reader, writer) = (effective(reader), effective(writer));
    if reader.package_name() != writer.package_name() {
        return Err(Mismatch::new("the package differs"));
    }
    let (mut pending, mut done) = (Vec::new(), BTreeSet::new());
    pair_up(reader.messages(), writer.messages(), &mut pending)?;
    while let Some((read, written)) = pending.pop() {
        if done.insert([&read, &written].map(|message| message.full_name().to_owned())) {
            let parts = |message: &MessageDescriptor| message.fields().len() + message.child_messages().len();
            budget.spend(0, 32 * (parts(&read) + parts(&written)))?;
            message(&read, &written, &mut pending)
                .map_err(|mismatch| mismatch.within(written.full_name()))?;
            pair_up(read.child_messages(), written.child_messages(), &mut pending)?;
        }
    }
    Ok(())
}

/// A file that has nothing but one public import stands for that import.
fn effective(file: &FileDescriptor) -> FileDescriptor {
    let is_wrapper = file.messages().len() + file.enums().len() == 0 && file.public_dependencies().len() == 1;
    file.public_dependencies().next().filter(|_| is_wrapper).map_or_else(|| file.clone(), |it| effective(&it))
}

fn pair_up(
    read: impl Iterator<Item = MessageDescriptor>,
    written: impl Iterator<Item = MessageDescriptor>,
    pending: &mut Vec<Pair>,
) -> Result<(), Mismatch> {
    let mut read: BTreeMap<_, _> = read.map(|one| (one.name().to_owned(), one)).collect();
    for written in written.filter(|one| !one.is_map_entry()) {
        let missing = || Mismatch::new(format!("the reader lacks the message {}", written.full_name()));
        pending.push((read.remove(written.name()).ok_or_else(missing)?, written));
    }
    Ok(())
}

fn oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    field.containing_oneof().filter(|oneof| !oneof.is_synthetic())
}

fn message(
    read: &MessageDescriptor,
    written: &MessageDescriptor,
    pending: &mut Vec<Pair>,
) -> Result<(), Mismatch> {
    let is_required = |field: &FieldDescriptor| field.cardinality() == Cardinality::Required;
    if let Some(added) =
        read.fields().find(|one| is_required(one) && written.get_field(one.number()).is_none())
    {
        return Err(Mismatch::new("the reader requires it, and the writer lacks it").within(added.name()));
    }
    for old in written.fields() {
        match read.get_field(old.number()) {
            Some(new) => field(&new, &old, pending),
            None if is_required(&old) => {
                Err(Mismatch::new("the writer requires it, and the reader lacks it"))
            }
            None => Ok(()),
        }
        .map_err(|mismatch| mismatch.within(old.name()))?;
    }
    // A oneof may be removed, but only as a whole.
    let names: BTreeSet<_> = read.oneofs().map(|one| one.name().to_owned()).collect();
    for old in written.oneofs().filter(|one| !one.is_synthetic()) {
        let (kept, lost): (Vec<_>, Vec<_>) =
            old.fields().partition(|one| read.get_field(one.number()).is_some());
        if let Some(lost) = lost.first().filter(|_| !kept.is_empty() || names.contains(old.name())) {
            return Err(Mismatch::new("the reader lacks this field of a oneof").within(lost.name()));
        }
    }
    for new in read.oneofs() {
        let mut members = new.fields().filter_map(|one| written.get_field(one.number()));
        let Some(first) = members.next() else { continue };
        if let Some(other) = members.find(|other| oneof(other).is_none() || oneof(other) != oneof(&first)) {
            let problem = format!(
                "the writer can set it together with {}, and the reader has both in a oneof",
                first.name()
            );
            return Err(Mismatch::new(problem).within(other.name()));
        }
    }
    Ok(())
}

fn field(read: &FieldDescriptor, written: &FieldDescriptor, pending: &mut Vec<Pair>) -> Result<(), Mismatch> {
    let (new, old) = (read.kind(), written.kind());
    let is_same_shape = (read.is_map(), read.is_group()) == (written.is_map(), written.is_group());
    match (&new, &old) {
        (Kind::Message(new), Kind::Message(old))
            if is_same_shape && (read.is_map() || local_name(new) == local_name(old)) =>
        {
            pending.push((new.clone(), old.clone()));
            Ok(())
        }
        _ if family(&new).is_none() || family(&new) != family(&old) => {
            Err(Mismatch::new(format!("{old:?} cannot be read as {new:?}")))
        }
        (Kind::String | Kind::Bytes, _) => Ok(()),
        _ if label(read).zip(label(written)).is_some_and(|(new, old)| new != old) => {
            Err(Mismatch::new("a number cannot change between optional, required and repeated"))
        }
        _ => Ok(()),
    }
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

/// The label that a field has in the text.
fn label(field: &FieldDescriptor) -> Option<Cardinality> {
    let is_written = field.is_list()
        || field.field_descriptor_proto().proto3_optional()
        || field.parent_file().syntax() == Syntax::Proto2 && field.containing_oneof().is_none();
    is_written.then(|| field.cardinality())
}

/// One of the scalar types that can stand for this one.
fn family(kind: &Kind) -> Option<Kind> {
    match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => {
            Some(Kind::Int64)
        }
        Kind::Sint32 | Kind::Sint64 => Some(Kind::Sint64),
        Kind::Fixed32 | Kind::Sfixed32 => Some(Kind::Fixed32),
        Kind::Fixed64 | Kind::Sfixed64 => Some(Kind::Fixed64),
        Kind::String | Kind::Bytes => Some(Kind::Bytes),
        Kind::Float | Kind::Double => Some(kind.clone()),
        Kind::Message(_) => None,
    }
}
