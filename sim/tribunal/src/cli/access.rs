//! Where a real cluster is and how to log in: `--bootstrap` and `--client`.

use std::io;
use std::path::Path;

use tribunal_engine::client::Security;
use tribunal_engine::driver::real::{FileLimit, Providers};
use tribunal_load::Access;
use tribunal_results::format;

use super::files;

/// The settings of a client, and the file that has them.
pub(super) type Settings<'a> = (Vec<(String, String)>, Option<&'a Path>);

/// Those of `--client`.
pub(super) fn of_file(file: &Path) -> io::Result<Settings<'_>> {
    Ok((FileLimit::SETTINGS.read_settings(file).map_err(|error| files::named(file, &error))?, Some(file)))
}

/// Without a `client.id` in the settings, clients are called `name`.
pub(super) fn access(
    bootstrap: &str,
    (settings, file): Settings<'_>,
    name: &str,
    notes: &mut Vec<String>,
) -> io::Result<Access> {
    let servers = bootstrap.split(',').map(|server| server.trim().parse()).collect::<Result<_, _>>();
    let servers = servers.map_err(|error| io::Error::other(format!("--bootstrap: {error}")))?;
    let file = file.map(|file| file.display().to_string()).unwrap_or_default();
    let mut settings = settings.into_iter().collect();
    let providers = Providers::take(&mut settings);
    let unused: Vec<String> = settings
        .extract_if(.., |name, _| !tribunal_security::is_setting(name) && name != "client.id")
        .map(|(name, _)| name)
        .collect();
    // What is no name of a setting can be a part of a secret.
    let is_name = |name: &&String| {
        name.contains('.') && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'.')
    };
    if unused.iter().any(|name| is_name(&name)) {
        notes.push(format!(
            "Only the settings of TLS and SASL and client.id are read from {file}, not {}.",
            format::listed(unused.iter().filter(is_name))
        ));
    }
    let located = |problem: String| io::Error::other(format!("{file}: {problem}"));
    let mut settings = providers.resolve(settings).map_err(|problems| located(problems.join("; ")))?;
    let client_id = settings.remove("client.id");
    let security = Security::new(settings).map_err(located)?;
    Ok(Access { servers, security: security.into(), client_id: client_id.unwrap_or_else(|| name.to_owned()) })
}
