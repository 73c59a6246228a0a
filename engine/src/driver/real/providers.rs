//! Kafka's three config providers, which give the values of `${env:NAME}`, `${file:PATH:KEY}` and `${dir:PATH:FILE}`.

use std::collections::BTreeMap;
use std::path::{Component, Path};

use tribunal_pattern::Pattern;

use super::FileLimit;
use crate::config::placeholders::{self, Unprovided};
use crate::config::{Properties, properties};

const PREFIX: &str = "config.providers";
const ALLOWED_NAMES: &str = "param.allowlist.pattern";
const ALLOWED_PATHS: &str = "param.allowed.paths";

/// The providers that a settings file configures. One is checked only when a placeholder uses it.
#[derive(Clone, Default, Debug)]
pub struct Providers(BTreeMap<String, Provider>);

#[derive(Clone, Default, Debug)]
struct Provider {
    class: String,
    allowed_names: Option<String>,
    allowed_paths: Option<String>,
}

impl Providers {
    /// A file that a provider reads.
    pub const FILE: FileLimit =
        FileLimit { kind: "a file of a config provider", bytes: 1 << 20, streams: true };

    /// Takes `config.providers` and the settings of each provider out of the settings.
    pub fn take(settings: &mut Properties) -> Providers {
        let listed = settings.remove(PREFIX).unwrap_or_default();
        let listed = listed.split(',').map(str::trim).filter(|name| !name.is_empty());
        let with_class = settings
            .keys()
            .filter_map(|name| name.strip_prefix(PREFIX)?.strip_prefix('.')?.strip_suffix(".class"));
        let names: Vec<String> = listed.chain(with_class).map(str::to_owned).collect();
        let mut providers = BTreeMap::new();
        for name in names {
            let mut take = |own: &str| settings.remove(&format!("{PREFIX}.{name}.{own}"));
            let provider = Provider {
                class: take("class").unwrap_or_default(),
                allowed_names: take(ALLOWED_NAMES),
                allowed_paths: take(ALLOWED_PATHS).filter(|paths| !paths.trim().is_empty()),
            };
            providers.entry(name).or_insert(provider);
        }
        Providers(providers)
    }

    /// A value without its placeholders.
    ///
    /// # Errors
    /// Why the setting `name` has no value.
    pub fn value(&self, name: &str, value: &str, unprovided: Unprovided) -> Result<String, String> {
        let provide = |provider: &str, path: &str, key: &str| {
            Some(self.0.get(provider)?.provide(&format!("{PREFIX}.{provider}"), path, key))
        };
        placeholders::replace(value, unprovided, provide)
            .map_err(|why| format!("`{name}` cannot be resolved: {why}"))
    }

    /// The settings without their placeholders.
    ///
    /// # Errors
    /// One problem for each setting that has no value.
    pub fn resolve(&self, mut settings: Properties) -> Result<Properties, Vec<String>> {
        let mut problems = Vec::new();
        for (name, value) in &mut settings {
            match self.value(name, value, Unprovided::of(name)) {
                Ok(resolved) => *value = resolved,
                Err(problem) => problems.push(problem),
            }
        }
        if problems.is_empty() { Ok(settings) } else { Err(problems) }
    }
}

impl Provider {
    /// `prefix` begins the names of the provider's own settings.
    fn provide(&self, prefix: &str, path: &str, key: &str) -> Result<String, String> {
        match self.class.trim().trim_start_matches("org.apache.kafka.common.config.provider.") {
            "EnvVarConfigProvider" => self.variable(prefix, key),
            "DirectoryConfigProvider" => Ok(self.read(prefix, &Path::new(path).join(key))?.trim().to_owned()),
            "FileConfigProvider" => {
                let text = self.read(prefix, Path::new(path))?;
                let mut settings = properties::lines(&text).into_iter().filter_map(|line| line.setting.ok());
                let found = settings.rfind(|(name, _)| name == key);
                found.map(|(_, value)| value).ok_or_else(|| format!("{path} has no `{key}`"))
            }
            _ => Err(format!(
                "`{prefix}.class` must be Kafka's EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider"
            )),
        }
    }

    #[expect(clippy::disallowed_methods, reason = "a scenario has no config providers")]
    fn variable(&self, prefix: &str, name: &str) -> Result<String, String> {
        if let Some(pattern) = &self.allowed_names {
            let allows = pattern.trim().parse::<Pattern>().map(|pattern| pattern.matches(name));
            if !allows.map_err(|error| format!("`{prefix}.{ALLOWED_NAMES}` is not valid: {error}"))? {
                return Err(format!(
                    "`{prefix}.{ALLOWED_NAMES}` does not allow the environment variable {name}"
                ));
            }
        }
        std::env::var(name).map_err(|error| match error {
            std::env::VarError::NotPresent => format!("the environment variable {name} is not set"),
            std::env::VarError::NotUnicode(_) => format!("the environment variable {name} is not UTF-8"),
        })
    }

    /// Kafka's providers read UTF-8, also in a properties file.
    fn read(&self, prefix: &str, path: &Path) -> Result<String, String> {
        let allows = |allowed: &String| {
            !path.components().any(|part| part == Component::ParentDir)
                && allowed.split(',').map(str::trim).any(|one| !one.is_empty() && path.starts_with(one))
        };
        if !self.allowed_paths.as_ref().is_none_or(allows) {
            return Err(format!("`{prefix}.{ALLOWED_PATHS}` does not allow {}", path.display()));
        }
        Providers::FILE.read_text(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Properties, Providers};

    /// This directory has files whose content is known.
    const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/provided");

    fn resolved(more: &str, name: &str, value: &str) -> Result<String, String> {
        let text = format!(
            "config.providers=env, file,dir,vault,forgotten|config.providers.vault.class=com.example.Vault|\
             config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider|\
             config.providers.file.class=FileConfigProvider|config.providers.dir.class=DirectoryConfigProvider|\
             {more}{name}={value}"
        );
        let text = text.replace("FILES", FILES);
        let pairs = text.split('|').map(|one| one.split_once('=').unwrap());
        let mut settings: Properties =
            pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let settings =
            Providers::take(&mut settings).resolve(settings).map_err(|problems| problems.concat())?;
        assert_eq!(settings.len(), 1, "the settings of providers are taken");
        Ok(settings[name].clone())
    }

    #[test]
    fn values_come_from_the_environment_a_file_and_a_directory() {
        let value = "${env:CARGO_PKG_NAME} ${file:FILES/secrets.properties:password} ${dir:FILES:user}.";
        assert_eq!(resolved("", "sasl.jaas.config", value).unwrap(), "tribunal-engine gr\u{fc}n${a:b} app.");
        assert_eq!(resolved("", "topic.format", "${topic}-${other:x}").unwrap(), "${topic}-${other:x}");
        assert_eq!(resolved("", "sasl.password", "a${b}${c").unwrap(), "a${b}${c");
    }

    #[test]
    fn a_placeholder_without_a_value_is_refused() {
        for (name, value, cause) in [
            ("sasl.password", "${hunter:2}", "without a config provider"),
            ("east.sasl.username", "${hunter:2}", "without a config provider"),
            ("database.password", "${hunter:2}", "without a config provider"),
            ("a", "${env:NOT_SET_HERE}", "the environment variable NOT_SET_HERE is not set"),
            ("a", "${file:FILES/secrets.properties:other}", "secrets.properties has no `other`"),
            ("a", "${dir:FILES:other}", "cannot read"),
            ("a", "${vault:x:y}", "`config.providers.vault.class` must be"),
            ("a", "${forgotten:x}", "`config.providers.forgotten.class` must be"),
        ] {
            let said = resolved("", name, value).unwrap_err();
            assert!(said.starts_with(&format!("`{name}` cannot be resolved: ")), "{said}");
            assert!(said.contains(cause) && !said.contains("hunter"), "{said}");
        }
    }

    #[test]
    fn a_provider_reads_only_what_it_is_allowed_to() {
        let limits = "config.providers.env.param.allowlist.pattern=CARGO_PKG_(?!VERSION).*|\
                      config.providers.dir.param.allowed.paths=/nowhere, FILES|\
                      config.providers.file.param.allowed.paths=/nowhere|";
        assert_eq!(
            resolved(limits, "a", "${env:CARGO_PKG_NAME} ${dir:FILES:user}").unwrap(),
            "tribunal-engine app"
        );
        for value in [
            "${env:CARGO_PKG_VERSION}",
            "${dir:FILES:../provided/user}",
            "${file:FILES/secrets.properties:password}",
        ] {
            assert!(resolved(limits, "a", value).unwrap_err().contains("does not allow"), "{value}");
        }
    }
}
