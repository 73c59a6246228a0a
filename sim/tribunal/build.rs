//! Gives the binary what comes from around it: a version that names its build, since a replay is promised for the same build
//! only, and the scenarios of the library, so that they run by name in any folder.
//!
//! The version is the package's version and a hash of everything that a run depends on, so two builds of the same sources agree, on
//! whatever machine. Whoever packages the binary may set `TRIBUNAL_VERSION` instead.

#![expect(clippy::disallowed_methods, reason = "a build reads its environment, and sorts what it lists")]

#[path = "build/sources.rs"]
mod sources;

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hasher};
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// Where the scenarios are: a package has them in a folder of its own, a checkout at its top. The link to them is a
/// plain file on systems without links.
const LIBRARY: &[&str] = &["scenarios", "../../scenarios"];

fn main() -> io::Result<()> {
    write_library()?;
    name_build()
}

fn name_build() -> io::Result<()> {
    println!("cargo:rerun-if-env-changed=TRIBUNAL_VERSION");
    let mut hasher = DefaultHasher::new();
    for source in sources::sources(Path::new(".")).iter().filter(|source| source.exists()) {
        println!("cargo:rerun-if-changed={}", source.display());
        add(source, &mut hasher)?;
    }
    if env::var_os("TRIBUNAL_VERSION").is_none() {
        let version = env::var("CARGO_PKG_VERSION").map_err(io::Error::other)?;
        println!("cargo:rustc-env=TRIBUNAL_VERSION={version}+{:08x}", hasher.finish() >> 32);
    }
    Ok(())
}

/// Adds a file, or a folder in the order of its names.
fn add(path: &Path, hasher: &mut DefaultHasher) -> io::Result<()> {
    if !path.is_dir() {
        hasher.write(&fs::read(path)?);
        return Ok(());
    }
    let mut names: Vec<_> =
        fs::read_dir(path)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<_>>()?;
    names.sort();
    for name in names {
        hasher.write(name.as_encoded_bytes());
        add(&path.join(name), hasher)?;
    }
    Ok(())
}

fn write_library() -> io::Result<()> {
    let folder = LIBRARY.iter().map(Path::new).find(|folder| folder.is_dir());
    let folder = folder.ok_or_else(|| io::Error::other("the folder of scenarios is missing"))?;
    println!("cargo:rerun-if-changed={}", folder.display());
    let mut files = Vec::new();
    collect(folder, "", &mut files)?;
    files.sort();
    let mut code = "&[\n".to_owned();
    for (name, path) in files {
        // Writing to a string cannot fail.
        let _ = writeln!(code, "    ({name:?}, include_str!({path:?})),");
    }
    code.push(']');
    let out = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("cargo sets OUT_DIR"))?;
    fs::write(Path::new(&out).join("library.rs"), code)
}

/// Every file below `folder` that a scenario may consist of, with its name relative to the library.
fn collect(folder: &Path, prefix: &str, files: &mut Vec<(String, PathBuf)>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let Some(name) = path.file_name().and_then(|name| name.to_str()) else { continue };
        let name = format!("{prefix}{name}");
        if path.is_dir() {
            collect(&path, &format!("{name}/"), files)?;
        } else if [".toml", ".properties"].iter().any(|ending| name.ends_with(ending)) {
            files.push((name, path.canonicalize()?));
        }
    }
    Ok(())
}
