//! The names of a client's security settings, in Java and in librdkafka.

use std::collections::BTreeMap;

/// Settings that are read.
const READ: &[&str] = &[
    "enable.ssl.certificate.verification",
    "https.ca.location",
    "https.ca.pem",
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.retry.backoff.max.ms",
    "sasl.login.retry.backoff.ms",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.extensions",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.jwt.retriever.class",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.location",
    "ssl.key.password",
    "ssl.key.pem",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.protocol",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
];

/// Prefixes of settings that only tune another implementation. A store's content tells its type, and all our cipher suites are
/// authenticated and have forward secrecy.
const WITHOUT_EFFECT: &[&str] = &[
    "sasl.kerberos.",
    "sasl.login.refresh.",
    "sasl.oauthbearer.",
    "security.providers",
    "ssl.ca.certificate.stores",
    "ssl.cipher.suites",
    "ssl.curves.list",
    "ssl.keymanager.algorithm",
    "ssl.keystore.type",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.sigalgs.list",
    "ssl.trustmanager.algorithm",
    "ssl.truststore.type",
];

/// Whether a setting of a client is about TLS or SASL, and so belongs to [`Security`](crate::Security).
#[must_use]
pub fn is_setting(name: &str) -> bool {
    ["security.", "ssl.", "sasl.", "enable.ssl.", "https.ca."].iter().any(|prefix| name.starts_with(prefix))
}

pub(crate) fn is_read(name: &str) -> bool {
    READ.contains(&name)
}

/// The security settings of one client. An empty value is no value.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Given(pub(crate) BTreeMap<String, String>);

impl Given {
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        debug_assert!(READ.contains(&name), "{name}");
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The name and the value of the one that is set among alternatives.
    pub(crate) fn one_of(&self, names: &[&'static str]) -> Result<Option<(&'static str, &str)>, String> {
        let mut set = names.iter().filter_map(|name| Some((*name, self.get(name)?)));
        let Some(first) = set.next() else { return Ok(None) };
        match set.find(|(_, value)| *value != first.1) {
            Some((other, _)) => Err(format!("set either `{}` or `{other}`", first.0)),
            None => Ok(Some(first)),
        }
    }

    /// What a setting's word stands for. A wrong value is not repeated, because it may be a misplaced secret.
    pub(crate) fn choice<T: Copy>(&self, name: &str, choices: &[(&str, T)]) -> Result<Option<T>, String> {
        let Some(value) = self.get(name) else { return Ok(None) };
        let found = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value));
        found.map(|(_, choice)| Some(*choice)).ok_or_else(|| {
            let words: Vec<&str> = choices.iter().map(|(word, _)| *word).collect();
            format!("`{name}` must be one of {}", words.join(", "))
        })
    }

    /// Refuses a setting that would be ignored although it can change whom the client trusts or how it logs in.
    pub(crate) fn check_names(&self) -> Result<(), String> {
        let is_known =
            |name: &str| READ.contains(&name) || WITHOUT_EFFECT.iter().any(|prefix| name.starts_with(prefix));
        let Some((name, _)) = self.0.iter().find(|(name, value)| !value.is_empty() && !is_known(name)) else {
            return Ok(());
        };
        Err(match name.as_str() {
            "ssl.crl.location" => format!("`{name}` is not supported: revocation lists are not checked"),
            _ if name.ends_with(".class") => {
                format!("`{name}` is not supported: Java classes cannot be loaded")
            }
            _ => format!("`{name}` is not a supported security setting; check its spelling, or remove it"),
        })
    }
}
