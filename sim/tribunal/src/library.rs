//! The scenarios that come with the command: each has the name of its file, `leader-crash` or `museum/no-sync-timer`.

use std::path::{Path, PathBuf};

use tribunal_engine::config::nearest::nearest;
use tribunal_scenario::{Diagnostic, Diagnostics, Scenario, parse_with, resolved};

/// Every file of the library, by its name relative to it.
static FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/library.rs"));

/// The folder of the library in a checkout: files are named with it in the manual.
const FOLDER: &str = "scenarios/";
/// The folder of parts that scenarios include.
const PARTS: &str = "lib/";

/// Reads a file, whose `.toml` may be left out, or the built-in scenario that has this name.
pub(crate) fn find(path: &Path) -> Result<(Scenario, Vec<Diagnostic>), Diagnostics> {
    // A folder of that name may be one that a run has written.
    if let Some(name) = path.to_str().filter(|_| !path.exists() || path.is_dir()) {
        let with_ending = PathBuf::from(format!("{name}.toml"));
        if with_ending.exists() {
            return tribunal_scenario::load(&with_ending);
        }
        if let Some(built_in) = load(name) {
            return built_in;
        }
    }
    let mut loaded = tribunal_scenario::load(path);
    if let (Err(refused), Ok(false)) = (&mut loaded, path.try_exists())
        && path != Path::new("-")
    {
        let help = hint(&path.display().to_string());
        refused.problems.iter_mut().for_each(|problem| problem.help = Some(help.clone()));
    }
    loaded
}

/// The names of all scenarios.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    FILES.iter().filter_map(|(file, _)| file.strip_suffix(".toml")).filter(|name| !name.starts_with(PARTS))
}

/// The text of the scenario that `name` means: `leader-crash`, `leader-crash.toml`, `scenarios/leader-crash.toml`.
pub(crate) fn text(name: &str) -> Option<&'static str> {
    let name = name.strip_prefix(FOLDER).unwrap_or(name);
    let name = name.strip_suffix(".toml").unwrap_or(name);
    names().find(|known| *known == name).and_then(|name| file(&format!("{name}.toml")))
}

fn file(name: &str) -> Option<&'static str> {
    FILES.iter().find(|(known, _)| *known == name).map(|(_, content)| *content)
}

/// What else somebody may have meant who named a file that is not there.
fn hint(name: &str) -> String {
    let stem = Path::new(name).file_stem().and_then(|stem| stem.to_str()).unwrap_or(name);
    let all = "`tribunal list` shows the built-in scenarios";
    nearest(stem, names()).map_or_else(|| all.to_owned(), |near| format!("did you mean `{near}`? {all}"))
}

/// Reads the scenario of the library that `name` means; `None` if there is none.
pub(crate) fn load(name: &str) -> Option<Result<(Scenario, Vec<Diagnostic>), Diagnostics>> {
    let text = text(name)?;
    let relative = name.strip_prefix(FOLDER).unwrap_or(name);
    let folder = Path::new(relative).parent().map_or(String::new(), |folder| folder.display().to_string());
    Some(parse_with(name, text, &|named| {
        // `museum/a.toml` names `../lib/b.toml`.
        let path = resolved(&format!("{folder}/x"), named)?;
        file(&path).map(str::to_owned).ok_or_else(|| "it is not a built-in file".to_owned())
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scenario_of_the_library_loads_without_its_folder() {
        for name in names() {
            let (scenario, warnings) = load(name)
                .expect("it is there")
                .unwrap_or_else(|problems| panic!("{}", problems.render(false, 100)));
            assert!(warnings.is_empty() && scenario.file_name == name, "{name}: {warnings:?}");
        }
    }

    #[test]
    fn a_scenario_is_found_by_each_way_to_write_its_name() {
        for name in
            ["leader-crash", "leader-crash.toml", "scenarios/leader-crash.toml", "museum/no-sync-timer"]
        {
            assert!(text(name).is_some(), "{name}");
        }
        assert!(text("lib/cluster-3").is_none() && text("nothing").is_none());
    }
}
