//! Values that a file takes from elsewhere (`config.providers`, KIP-421): `${env:NAME}`, `${file:PATH:KEY}`, `${dir:PATH:FILE}`.

use tribunal_engine::config::placeholders::Unprovided;
use tribunal_engine::config::{Scope, key, unbuilt::in_millis};
use tribunal_engine::driver::real::Providers;

use super::properties::{Problem, ServerProperties};

/// Puts the values in. Only settings of the engine and those in `of_process` get theirs: the others may be secrets, or name files of another machine.
pub(super) fn resolve(properties: &mut ServerProperties, of_process: &[&str]) -> Result<(), Vec<Problem>> {
    resolve_where(properties, Unprovided::Stays, |name| {
        key(Scope::Broker, name).is_some() || in_millis(name, "").is_some() || of_process.contains(&name)
    })
}

pub(super) fn resolve_where(
    properties: &mut ServerProperties,
    unprovided: Unprovided,
    is_used: impl Fn(&str) -> bool,
) -> Result<(), Vec<Problem>> {
    let written = properties.clone();
    let providers = Providers::take(
        &mut written.iter().map(|(name, given)| (name.to_owned(), given.value.clone())).collect(),
    );
    let mut problems = Vec::new();
    for (name, given) in written.iter().filter(|(name, _)| is_used(name)) {
        match providers.value(name, &given.value, unprovided) {
            Ok(value) => properties.replace(name, value),
            Err(why) => {
                let problem = Problem::new(&given.origin, why);
                problems.push(problem.help(format!("provide it, or add --config {name}=VALUE")));
            }
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}
