//! What is refused before it is compiled. The compiler takes quadratic time and memory over long names and many errors.

use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{DynamicMessage, ReflectMessage, Value};

use crate::MAX_DEPTH;
use crate::walk::Declarations;

pub(super) fn check(
    name: &str,
    file: &FileDescriptorProto,
    declarations: &mut Declarations,
) -> Result<(), String> {
    let mut names = [name, file.package()].into_iter().chain(file.dependency.iter().map(String::as_str));
    names.try_for_each(Declarations::check_name)?;
    within(&file.transcode_to_dynamic(), file.package(), declarations)
}

/// Checks what `part` declares, which is all that is in its lists.
fn within(part: &DynamicMessage, scope: &str, declarations: &mut Declarations) -> Result<(), String> {
    if part.descriptor().name() == "UninterpretedOption" {
        let option: UninterpretedOption = part.transcode_to().unwrap_or_default();
        if option.name.len() + option.aggregate_value().matches(['{', '<']).count() > MAX_DEPTH {
            return Err(format!("an option may have {MAX_DEPTH} messages"));
        }
    }
    for (field, value) in part.fields() {
        match value {
            Value::Message(inner) => within(inner, scope, declarations)?,
            Value::List(items) => {
                declarations.add(items.len())?;
                let items = items.iter().filter_map(Value::as_message);
                if field.name() == "reserved_range" {
                    check_ranges(items.clone(), part.descriptor().name() == "EnumDescriptorProto")?;
                }
                for item in items {
                    let own = item.get_field_by_name("name");
                    let full_name = match own.as_ref().and_then(|name| name.as_str()) {
                        Some(name) => &format!("{scope}.{name}"),
                        None => scope,
                    };
                    Declarations::check_name(full_name)?;
                    within(item, full_name, declarations)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// `protoc` refuses ranges that overlap. This compiler would report each field once for each of them.
fn check_ranges<'a>(
    ranges: impl Iterator<Item = &'a DynamicMessage>,
    includes_end: bool,
) -> Result<(), String> {
    let bound =
        |range: &DynamicMessage, name| range.get_field_by_name(name).and_then(|it| it.as_i32()).unwrap_or(0);
    let mut ranges: Vec<_> = ranges.map(|range| (bound(range, "start"), bound(range, "end"))).collect();
    ranges.sort_unstable();
    let overlap =
        ranges.array_windows().find(|[one, next]| next.0 < one.1 || includes_end && next.0 == one.1);
    overlap.map_or(Ok(()), |[_, next]| Err(format!("the number {} is reserved twice", next.0)))
}
