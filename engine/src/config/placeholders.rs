//! Placeholders for values that come from elsewhere (KIP-421): `${PROVIDER:KEY}` and `${PROVIDER:PATH:KEY}`.

use super::secrets::is_secret;

/// What becomes of a placeholder whose provider is not configured.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unprovided {
    /// It stays in the value, as in Kafka. A connector can have such a syntax of its own.
    Stays,
    /// It is an error, because it would otherwise be sent as a password or a user name.
    Refused,
}

impl Unprovided {
    /// The rule for a setting. Secrets and the settings of TLS and SASL, with any prefix, never keep a placeholder.
    #[must_use]
    pub fn of(name: &str) -> Unprovided {
        let is_of_login = name.split('.').any(|word| ["sasl", "security", "ssl"].contains(&word));
        if is_of_login || is_secret(name) { Unprovided::Refused } else { Unprovided::Stays }
    }
}

/// Replaces the placeholders in a value. `provide` takes a provider's name, a path and a key, and returns `None` for an unknown
/// provider. What it provides is not searched for placeholders again.
///
/// # Errors
/// Why a placeholder has no value. An unknown provider is not named, because its text may be a part of a password.
pub fn replace(
    mut rest: &str,
    unprovided: Unprovided,
    provide: impl Fn(&str, &str, &str) -> Option<Result<String, String>>,
) -> Result<String, String> {
    let mut value = String::new();
    while let Some((before, after)) = rest.split_once("${")
        && let Some((inside, after)) = after.split_once('}')
    {
        let provided = inside.split_once(':').and_then(|(provider, what)| {
            let (path, key) = what.rsplit_once(':').unwrap_or(("", what));
            provide(provider, path, key)
                .or((unprovided == Unprovided::Refused).then(|| Err(UNKNOWN.to_owned())))
        });
        value += before;
        value += &provided.unwrap_or_else(|| Ok(format!("${{{inside}}}")))?;
        rest = after;
    }
    Ok(value + rest)
}

const UNKNOWN: &str = "it has a placeholder without a config provider. For `${env:NAME}`, add `config.providers=env` and \
                       `config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider` to the settings file";
