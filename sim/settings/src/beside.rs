//! Files that a program loads by itself beside the one that was given. Only one file is read, so these would be missed.

use tribunal_engine::config::Scope;
use tribunal_engine::config::properties::referenced;

use crate::names::counts;
use crate::{Source, read};

const ENDINGS: [&str; 3] = ["properties", "yml", "yaml"];
const OF_PRODUCTION: [&str; 4] = ["prod", "production", "prd", "live"];
const OF_COMPOSE: [&str; 2] = ["compose", "docker-compose"];
const FROM_THE_LOG: &str =
    "Pass the `ProducerConfig values:` and `ConsumerConfig values:` blocks of the application's log";

/// Why the source alone does not have the settings of its program, and what to pass instead.
///
/// `open` gives the text of a file, named like the source's own.
#[must_use]
pub fn incomplete(source: Source<'_>, open: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let file = source.file;
    let (folder, name) = file.split_at(file.rfind('/').map_or(0, |at| at + 1));
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    let with_settings = |stems: &[String], endings: &[&str]| {
        let names = stems
            .iter()
            .flat_map(|stem| endings.iter().map(move |ending| format!("{folder}{stem}.{ending}")));
        let is_about_kafka = |text: String| {
            let text = text.to_lowercase();
            ["kafka", "messaging", "bootstrapservers"].iter().any(|word| text.contains(word))
                || properties_referred_to(source).any(|name| text.contains(&name))
        };
        names.filter(|other| other != file).find(|other| open(other).is_some_and(is_about_kafka))
    };
    let rendered = "Pass the output of `docker compose config`, saved as a .yml file";
    if stem == "application" {
        let profiles = read(source, Scope::Producer).profiles;
        let stems: Vec<String> = profiles.iter().map(|profile| format!("application-{profile}")).collect();
        if let Some(other) = with_settings(&stems, &ENDINGS) {
            return Some(joined(file, &other));
        }
        // The deployment selects the profile, whatever the file activates.
        let deployed = OF_PRODUCTION.map(|profile| format!("application-{profile}"));
        if let Some(other) = with_settings(&deployed, &ENDINGS).filter(|_| source.choice.is_empty()) {
            let active = if profiles.is_empty() { "default".to_owned() } else { profiles.join(",") };
            return Some(format!(
                "in production, {}\nTo test without that profile, pass {file}#{active}",
                joined(file, &other)
            ));
        }
        let other = with_settings(&[stem.to_owned(), format!("config/{stem}")], &ENDINGS)?;
        Some(format!("the application also loads {other}, and only one file is read. {FROM_THE_LOG}"))
    } else if stem.starts_with("application-") {
        with_settings(&["application".to_owned()], &ENDINGS).map(|other| joined(&other, file))
    } else if stem == "appsettings" || stem.starts_with("appsettings.") {
        let other = if stem == "appsettings" { "appsettings.Production" } else { "appsettings" };
        let other = with_settings(&[other.to_owned()], &["json"])?;
        Some(format!(
            "the application also loads {other}, and only one file is read. Merge them into a file with another name"
        ))
    } else if let Some(other) = OF_COMPOSE
        .contains(&stem)
        .then(|| with_settings(&[format!("{stem}.override")], &ENDINGS[1..]))
        .flatten()
    {
        Some(format!("{other} overrides {file}, and only one file is read. {rendered}"))
    } else {
        let other = format!("{folder}.env");
        let variables = variables_of_compose(source);
        let text = variables.first().and_then(|_| open(&other))?;
        let variable = variables.into_iter().find(|variable| sets(&text, variable))?;
        Some(format!("Compose takes `{variable}` from {other}, and only one file is read. {rendered}"))
    }
}

/// The last word of each name that a placeholder of the source refers to, in lower case. Another file can set it in any spelling.
fn properties_referred_to(source: Source<'_>) -> impl Iterator<Item = String> {
    let names = referenced(source.text);
    names
        .filter_map(|name| name.rsplit(['.', '-']).next())
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
}

fn joined(first: &str, second: &str) -> String {
    let is_properties = |file: &str| file.ends_with(".properties");
    // A comment at the start of the second file would cancel the separator, so a property comes between them.
    let way_out = match (is_properties(first), is_properties(second)) {
        (true, true) => format!(
            "Join them, and pass the result: (cat {first}; echo; echo '!---'; echo is.joined=true; cat {second}) > joined.properties"
        ),
        (false, false) => format!(
            "Join them, and pass the result: (cat {first}; echo; echo ---; cat {second}) > joined.yml"
        ),
        _ => FROM_THE_LOG.to_owned(),
    };
    format!("{second} overrides {first}, and only one file is read. {way_out}")
}

/// The variables whose defaults a Compose file has for settings that count.
fn variables_of_compose(source: Source<'_>) -> Vec<String> {
    let of_scope = |scope: Scope| {
        let reading = read(source, scope);
        let entries = reading.entries.into_iter().filter(move |_| reading.is_of_compose);
        entries
            .filter(move |entry| counts(scope, &entry.name, &entry.value))
            .filter_map(|entry| entry.assumed)
            .chain(reading.image_variable)
    };
    [Scope::Broker, Scope::Producer, Scope::Consumer].into_iter().flat_map(of_scope).collect()
}

fn sets(variables: &str, name: &str) -> bool {
    variables.lines().any(|line| {
        let rest = line.trim().trim_start_matches("export ").trim_start().strip_prefix(name);
        rest.is_some_and(|rest| rest.trim_start().starts_with(['=', ':']))
    })
}
