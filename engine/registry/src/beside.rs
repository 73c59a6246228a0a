//! The files that a schema needs: the imports of a `.proto` file, and the named types of an `.avsc` file.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::avro::Definitions;
use crate::{MAX_FOLDER_BYTES, MAX_REFERENCES, MAX_SCHEMA_BYTES, protobuf};

/// Finds named types in the `.avsc` files of a schema's folder.
pub(crate) struct Neighbours<'a> {
    schema: &'a Path,
    /// The bytes that the schema may still take from other files.
    room: usize,
    /// The places where each full name is defined. The folder is read when the first name is missing.
    index: Option<BTreeMap<String, Vec<Place>>>,
    /// Why the first file that is left out of the index could not be read.
    pub(crate) unread: Option<String>,
    pub(crate) is_used: bool,
}

struct Place {
    file: PathBuf,
    /// Whether it is within another type.
    is_nested: bool,
    /// A hash of the definition.
    hash: Vec<u8>,
}

impl Neighbours<'_> {
    pub(crate) fn of(schema: &Path, room: usize) -> Neighbours<'_> {
        Neighbours { schema, room, index: None, unread: None, is_used: false }
    }

    /// The text of the file that defines `name`. A file about that type is preferred to one that has it within another.
    pub(crate) fn find(&mut self, name: &str) -> Result<Option<String>, String> {
        if self.index.is_none() {
            self.index = Some(self.read_folder()?);
        }
        let places = self.index.as_ref().and_then(|index| index.get(name)).map_or(&[][..], Vec::as_slice);
        let Some(best) = places.iter().min_by_key(|place| place.is_nested) else { return Ok(None) };
        if let Some(other) = places.iter().find(|it| it.is_nested == best.is_nested && it.hash != best.hash) {
            let (best, other) = (best.file.display(), other.file.display());
            return Err(format!(
                "{best} and {other} define {name} differently; move one of them to another folder"
            ));
        }
        self.is_used = true;
        read_text(&best.file, &mut self.room)
            .map(Some)
            .map_err(|why| format!("{}: {why}", best.file.display()))
    }

    fn read_folder(&mut self) -> Result<BTreeMap<String, Vec<Place>>, String> {
        let files = fs::read_dir(self.schema.with_file_name(".")).and_then(|entries| {
            entries.map(|entry| Ok(self.schema.with_file_name(entry?.file_name()))).collect()
        });
        let mut files: Vec<PathBuf> =
            files.map_err(|error: io::Error| format!("cannot list its folder: {error}"))?;
        files.retain(|file| {
            file.extension().is_some_and(|it| it == "avsc") && file != self.schema && file.is_file()
        });
        files.sort();
        if files.iter().filter_map(|file| file.metadata().ok()).map(|it| it.len()).sum::<u64>()
            > MAX_FOLDER_BYTES as u64
        {
            return Err(format!(
                "the .avsc files beside it may have {MAX_FOLDER_BYTES} bytes; copy it and those that it needs to another folder"
            ));
        }
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for file in files {
            let mut definitions = Definitions::default();
            match read_text(&file, &mut { MAX_SCHEMA_BYTES }).and_then(|text| definitions.add(&text)) {
                Ok(root) => {
                    let top = root.as_array().map_or(std::slice::from_ref(&root), Vec::as_slice);
                    let top: BTreeSet<_> = top.iter().filter_map(Value::as_str).collect();
                    for (name, definition) in definitions.by_name {
                        let (is_nested, hash) =
                            (!top.contains(name.as_str()), Sha256::digest(definition.to_string()).to_vec());
                        index.entry(name).or_default().push(Place { file: file.clone(), is_nested, hash });
                    }
                }
                Err(why) => {
                    _ = self.unread.get_or_insert_with(|| format!("{} was left out: {why}", file.display()));
                }
            }
        }
        Ok(index)
    }
}

pub(crate) fn read_imports(
    path: &Path,
    mut pending: Vec<String>,
    mut room: usize,
) -> Result<BTreeMap<String, String>, String> {
    let path = std::path::absolute(path).map_err(|error| error.to_string())?;
    let mut imports = BTreeMap::new();
    while let Some(name) = pending.pop() {
        if imports.contains_key(&name) || protobuf::known(&name).is_some() {
            continue;
        }
        if imports.len() == MAX_REFERENCES {
            return Err(format!("a schema may import {MAX_REFERENCES} files"));
        }
        let plain = Path::new(&name).components().all(|part| matches!(part, Component::Normal(_)));
        let found =
            path.ancestors().skip(1).map(|folder| folder.join(&name)).find(|file| plain && file.is_file());
        let found = found
            .ok_or_else(|| format!("the import {name} is not in its folder or one above: put it there"))?;
        let text = read_text(&found, &mut room).map_err(|why| format!("{name}: {why}"))?;
        pending.extend(protobuf::imports(&name, &text)?);
        imports.insert(name, text);
    }
    Ok(imports)
}

pub(crate) fn read_text(path: &Path, room: &mut usize) -> Result<String, String> {
    if path.exists() && !path.is_file() {
        return Err("it is not a regular file".to_owned());
    }
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(*room as u64 + 1).read_to_end(&mut bytes));
    let left = room.checked_sub(read.map_err(|error| error.to_string())?);
    *room = left.ok_or_else(|| format!("a schema may have {MAX_SCHEMA_BYTES} bytes, with its imports"))?;
    let text = String::from_utf8(bytes).map_err(|_| "it is not UTF-8: save it in that encoding")?;
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n"))
}
