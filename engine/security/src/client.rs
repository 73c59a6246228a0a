//! How a Kafka client protects its connections, from its settings.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use percent_encoding::percent_decode_str;

use crate::login::{self, Credentials};
use crate::scram::Hash;
use crate::settings::Given;
use crate::store::{Identity, Source};
use crate::tls::{Connector, Trust, Verification, Versions};
use crate::token::{BY_FILE, Tokens};
use crate::{jaas, store};

/// Each with whether it has TLS, and SASL.
const PROTOCOLS: [(&str, (bool, bool)); 4] = [
    ("PLAINTEXT", (false, false)),
    ("SSL", (true, false)),
    ("SASL_PLAINTEXT", (false, true)),
    ("SASL_SSL", (true, true)),
];

pub(crate) fn protocol(name: &str) -> Option<(bool, bool)> {
    PROTOCOLS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, parts)| *parts)
}

/// `security.protocol` with everything that it needs. The default is PLAINTEXT. Cheap to clone.
#[derive(Clone, Default)]
pub struct Security(Option<Arc<Parts>>);

struct Parts {
    given: Given,
    tls: Option<Connector>,
    credentials: Option<Credentials>,
}

/// The security of each kind of client of one cluster.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the kinds are Kafka's")]
pub struct ClientSecurity {
    pub admin: Security,
    pub producer: Security,
    pub consumer: Security,
}

impl From<Security> for ClientSecurity {
    fn from(security: Security) -> ClientSecurity {
        ClientSecurity { admin: security.clone(), producer: security.clone(), consumer: security }
    }
}

impl Security {
    /// Reads security settings in Java's or librdkafka's names, and the files that they name.
    ///
    /// # Errors
    /// The first setting that is missing, invalid or not supported.
    pub fn new<N: AsRef<str>, V: AsRef<str>>(
        settings: impl IntoIterator<Item = (N, V)>,
    ) -> Result<Security, String> {
        Security::default().with(settings)
    }

    /// The same with more settings, which replace those of the same name.
    ///
    /// # Errors
    /// As for [`Security::new`].
    pub fn with<N: AsRef<str>, V: AsRef<str>>(
        &self,
        settings: impl IntoIterator<Item = (N, V)>,
    ) -> Result<Security, String> {
        let before = self.0.as_ref().map(|parts| parts.given.clone()).unwrap_or_default();
        let mut given = before.clone();
        let owned = |(name, value): (N, V)| (name.as_ref().to_owned(), value.as_ref().trim().to_owned());
        given.0.extend(settings.into_iter().map(owned));
        if given == before {
            return Ok(self.clone());
        }
        refuse_iam(&given)?;
        given.check_names()?;
        let (encrypts, logs_in) = given.choice("security.protocol", &PROTOCOLS)?.ok_or(
            "`security.protocol` is missing, so the other security settings would not be used; set it to SSL, SASL_SSL, \
             SASL_PLAINTEXT or PLAINTEXT",
        )?;
        let tls =
            encrypts.then(|| connector(&given, "ssl.truststore.location or ssl.ca.location")).transpose()?;
        let credentials = logs_in.then(|| credentials(&given)).transpose()?;
        Ok(Security(Some(Arc::new(Parts { given, tls, credentials }))))
    }

    /// This one, or `other` if this one has no settings.
    #[must_use]
    pub fn or(&self, other: &Security) -> Security {
        Security(self.0.clone().or_else(|| other.0.clone()))
    }

    /// What encrypts a connection, with SSL and SASL_SSL.
    #[must_use]
    pub fn tls(&self) -> Option<&Connector> {
        self.0.as_ref()?.tls.as_ref()
    }

    /// What logs in, with SASL_PLAINTEXT and SASL_SSL.
    #[must_use]
    pub fn credentials(&self) -> Option<&Credentials> {
        self.0.as_ref()?.credentials.as_ref()
    }

    /// The value of `security.protocol` for a listener with or without TLS and SASL.
    #[must_use]
    pub fn protocol(encrypts: bool, logs_in: bool) -> &'static str {
        [["PLAINTEXT", "SASL_PLAINTEXT"], ["SSL", "SASL_SSL"]][usize::from(encrypts)][usize::from(logs_in)]
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(Security::protocol(self.tls().is_some(), self.credentials().is_some()))
    }
}

impl PartialEq for Security {
    fn eq(&self, other: &Security) -> bool {
        self.0.as_ref().map(|parts| &parts.given) == other.0.as_ref().map(|parts| &parts.given)
    }
}

impl Eq for Security {}

/// The content of the one that is set among settings that name a file (`.location`) or hold its text.
fn source(given: &Given, names: &[&'static str]) -> Result<Option<Source>, String> {
    let read = |(name, value): (&str, &str)| match name.ends_with(".location") {
        true => Source::file(name, Path::new(value)),
        false => Ok(Source::new(name, value.as_bytes())),
    };
    given.one_of(names)?.map(read).transpose()
}

/// `trust_setting` is where an error tells the user to name the server's CA.
pub(crate) fn connector(given: &Given, trust_setting: &'static str) -> Result<Connector, String> {
    let name = "ssl.endpoint.identification.algorithm";
    // In Java, an empty value turns it off.
    let checks_name =
        given.choice(name, &[("https", true), ("none", false)])?.unwrap_or(!given.0.contains_key(name));
    let checks = given.choice("enable.ssl.certificate.verification", &[("true", true), ("false", false)])?;
    let verification = match (checks.unwrap_or(true), checks_name) {
        (false, _) => Verification::Nothing,
        (true, false) => Verification::Issuer(trust(given)?),
        (true, true) => Verification::IssuerAndName(trust(given)?),
    };
    Connector::new(verification, identity(given)?, versions(given)?, trust_setting)
}

pub(crate) fn versions(given: &Given) -> Result<Versions, String> {
    // In Java it names the newest version to use. A newer one that both sides have does no harm.
    given.choice("ssl.protocol", &[("TLSv1.3", ()), ("TLSv1.2", ()), ("TLS", ())])?;
    let Some(enabled) = given.get("ssl.enabled.protocols") else { return Ok(Versions::Both) };
    let has = |version: &str| enabled.split(',').any(|one| one.trim() == version);
    match (has("TLSv1.2"), has("TLSv1.3")) {
        (true, true) => Ok(Versions::Both),
        (true, false) => Ok(Versions::Tls12),
        (false, true) => Ok(Versions::Tls13),
        (false, false) => Err("`ssl.enabled.protocols` must have TLSv1.2 or TLSv1.3".to_owned()),
    }
}

fn trust(given: &Given) -> Result<Trust, String> {
    truststore(given)?.map_or_else(Trust::of_system, Ok)
}

/// None stands for the system's roots.
pub(crate) fn truststore(given: &Given) -> Result<Option<Trust>, String> {
    let names = ["ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem"];
    match given.one_of(&names)? {
        Some(("ssl.ca.location", "probe")) => return Ok(None),
        Some(("ssl.ca.location", path)) if Path::new(path).is_dir() => {
            return Trust::of_directory(Path::new(path)).map(Some);
        }
        _ => {}
    }
    let Some(source) = source(given, &names)? else { return Ok(None) };
    let password =
        store::Password { name: "ssl.truststore.password", value: given.get("ssl.truststore.password") };
    Trust::new(source.certificates(password)?).map(Some).map_err(|problem| source.problem(problem))
}

pub(crate) fn identity(given: &Given) -> Result<Option<Identity>, String> {
    let key =
        source(given, &["ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.key.pem"])?;
    let chain = source(
        given,
        &["ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem"],
    )?;
    let password = |name| store::Password { name, value: given.get(name) };
    match (key, chain) {
        (None, None) => Ok(None),
        (None, Some(chain)) => {
            Err(chain.problem("its key is missing; set ssl.keystore.key or ssl.key.location"))
        }
        (Some(key), chain) => Identity::new(
            &key,
            chain.as_ref(),
            password("ssl.keystore.password"),
            password("ssl.key.password"),
        )
        .map(Some),
    }
}

/// Amazon MSK's IAM needs a signature by AWS credentials, which its Java classes make. MSK also takes that signature as a token.
fn refuse_iam(given: &Given) -> Result<(), String> {
    let is_of_iam = |(name, value): (&String, &String)| {
        let names_class = name.ends_with(".class") || name == "sasl.jaas.config";
        names_class && value.starts_with("software.amazon.msk.auth.iam.")
            || name.starts_with("sasl.mechanism") && value.eq_ignore_ascii_case("AWS_MSK_IAM")
    };
    if !given.0.iter().any(is_of_iam) {
        return Ok(());
    }
    Err(format!(
        "the Java classes for Amazon MSK's IAM (AWS_MSK_IAM) cannot be loaded, but MSK also accepts IAM through a token file. Remove \
         `sasl.jaas.config` and the callback handler classes, set `sasl.mechanism` to OAUTHBEARER, {BY_FILE}. AWS's \
         aws-msk-iam-sasl-signer libraries make such tokens, which last 15 minutes"
    ))
}

#[derive(Clone, Copy)]
enum Mechanism {
    Plain,
    Scram(Hash),
    Token,
}

fn credentials(given: &Given) -> Result<Credentials, String> {
    let mechanisms = [
        (login::PLAIN, Mechanism::Plain),
        (Hash::Sha256.mechanism(), Mechanism::Scram(Hash::Sha256)),
        (Hash::Sha512.mechanism(), Mechanism::Scram(Hash::Sha512)),
        (login::OAUTHBEARER, Mechanism::Token),
    ];
    let name =
        given.one_of(&["sasl.mechanism", "sasl.mechanisms"])?.map_or("sasl.mechanism", |(name, _)| name);
    let mechanism = given.choice(name, &mechanisms)?.ok_or(
        "`sasl.mechanism` is missing; set it to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER. Kafka's default, GSSAPI, is \
         not supported",
    )?;
    for (name, own) in [
        ("sasl.login.callback.handler.class", ".OAuthBearerLoginCallbackHandler"),
        ("sasl.oauthbearer.jwt.retriever.class", "JwtRetriever"),
    ] {
        if given
            .get(name)
            .is_some_and(|class| !(class.starts_with("org.apache.kafka.") && class.ends_with(own)))
        {
            let way = match mechanism {
                Mechanism::Token => format!(". Remove it, and either use client credentials, or {BY_FILE}"),
                Mechanism::Plain | Mechanism::Scram(_) => String::new(),
            };
            return Err(format!(
                "`{name}` is not supported with this class: Java classes cannot be loaded{way}"
            ));
        }
    }
    let options = given.get("sasl.jaas.config").map(jaas::options).transpose();
    let options = options.map_err(|problem| format!("`sasl.jaas.config`: {problem}"))?.unwrap_or_default();
    let part = |option: &str| {
        let (name, of_jaas) = (format!("sasl.{option}"), options.get(option).map(String::as_str));
        match (of_jaas, given.get(&name)) {
            (Some(one), Some(other)) if one != other => {
                Err(format!("set either `sasl.jaas.config` or `{name}`"))
            }
            (one, other) => {
                one.or(other).filter(|value| !value.is_empty()).map(str::to_owned).ok_or_else(|| {
                    format!(
                        "the {option} is missing; set `{name}`, or {option}=\"...\" in `sasl.jaas.config`"
                    )
                })
            }
        }
    };
    match mechanism {
        Mechanism::Plain => Ok(Credentials::plain(part("username")?, part("password")?)),
        Mechanism::Scram(hash) => {
            let is_token = options.get("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"));
            Ok(Credentials::scram(hash, part("username")?, part("password")?, is_token))
        }
        Mechanism::Token => {
            let of_jaas =
                options.iter().filter_map(|(name, value)| Some((name.strip_prefix("extension_")?, &**value)));
            let listed =
                given.get("sasl.oauthbearer.extensions").into_iter().flat_map(|list| list.split(','));
            let listed = listed.map(|one| one.trim().split_once('=').unwrap_or(("", "")));
            Credentials::token(Tokens::new(given, &options)?, of_jaas.chain(listed))
        }
    }
}

pub(crate) fn file_of_url(url: &str) -> Option<PathBuf> {
    let path = url.strip_prefix("file:")?;
    Some(PathBuf::from(&*percent_decode_str(path.strip_prefix("//").unwrap_or(path)).decode_utf8_lossy()))
}

#[cfg(test)]
mod tests;
