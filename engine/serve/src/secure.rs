//! `--secure`: a cluster on SASL_SSL with an authorizer, and a directory with its certificates, users and client settings.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use tribunal_engine::config::Properties;
use tribunal_engine::config::access::{AccessConfig, Authorizer};
use tribunal_engine::config::properties::lines;
use tribunal_engine::driver::ProcessSecurity;
use tribunal_engine::driver::real::FileLimit;
use tribunal_engine::message::{
    Acl, AclEntry, AclOperation, AclPermission, PatternType, ResourcePattern, ResourceType, ScramCredential,
    ScramMechanism,
};
use tribunal_security::authority::Authority;
use tribunal_security::random;
use tribunal_security::server::{ListenerSettings, StoredKeys};

use super::private;
use super::properties::{Problem, ServerProperties};
use super::security::{STANDARD_AUTHORIZER, SecuritySettings};
use super::security_names::{self, ALLOW_EVERYONE, AUTHORIZER, SUPER_USERS};

/// The directory in a cluster's data, unless the user names another.
pub(super) const DIRECTORY: &str = "secure";
/// In a cluster's data: the fingerprint of its users, and on the next line where they were.
pub(super) const MARK: &str = "secured-by";
pub(super) const PROTOCOL: &str = "SASL_SSL";

/// Nodes log in as the first. Its salt in the metadata is the fingerprint, which tells that these users were stored.
const USERS: [&str; 3] = ["broker", ADMIN, APP];
const ADMIN: &str = "admin";
const APP: &str = "app";
const USERS_FILE: &str = "users.properties";
const CA_FILE: &str = "ca.crt";
const SERVER_FILE: &str = "server.pem";
const CONTROL_FILE: &str = "control.header";
const KEY_SET: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// What the user has chosen of a secured cluster.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct SecurePlan {
    directory: Option<PathBuf>,
    authorizer: Authorizer,
    /// None of them is a secret.
    pub(super) settings: Properties,
}

/// Other security settings are those of another cluster, and have no effect.
fn is_chosen(name: &str) -> bool {
    let oauth = [
        "jwks.endpoint.url",
        "expected.audience",
        "expected.issuer",
        "allow.unverified.audience",
        "allow.unverified.issuer",
        "sub.claim.name",
        "clock.skew.seconds",
    ];
    [
        AUTHORIZER,
        SUPER_USERS,
        ALLOW_EVERYONE,
        "connections.max.reauth.ms",
        "connection.failed.authentication.delay.ms",
    ]
    .contains(&name)
        || name.strip_prefix("sasl.oauthbearer.").is_some_and(|rest| oauth.contains(&rest))
}

impl SecurePlan {
    pub(super) fn new(
        directory: Option<PathBuf>,
        properties: &mut ServerProperties,
    ) -> Result<SecurePlan, Vec<Problem>> {
        let misspelt = security_names::misspelt(properties);
        if !misspelt.is_empty() {
            return Err(misspelt);
        }
        properties.add_default("--secure", AUTHORIZER, STANDARD_AUTHORIZER);
        let chosen = SecuritySettings::take(properties, is_chosen)?;
        let authorizer = chosen.authorizer().and_then(|authorizer| {
            authorizer.ok_or_else(|| {
                chosen
                    .problem("", format!("`{AUTHORIZER}` is empty"))
                    .help(format!("remove it, or set {ALLOW_EVERYONE}=true"))
            })
        });
        let mut authorizer = authorizer.map_err(|problem| vec![problem])?;
        if chosen.file.contains_key(KEY_SET) {
            // A mistake in these settings is found before any file is written.
            let mut file = chosen.file.clone();
            file.insert("sasl.enabled.mechanisms".to_owned(), "OAUTHBEARER".to_owned());
            let tokens =
                ListenerSettings { name: PROTOCOL, protocol: "SASL_PLAINTEXT", file: &file, of_nodes: None };
            tokens.listener().map_err(|why| vec![chosen.problem("", why)])?;
        }
        authorizer.super_users.extend([USERS[0], ADMIN].map(str::to_owned));
        Ok(SecurePlan { directory, authorizer, settings: chosen.file })
    }

    /// Creates what is missing in the directory. `root` has the cluster's data.
    pub(super) fn open(&self, root: &Path) -> io::Result<(Secured, ProcessSecurity, AccessConfig)> {
        let directory = std::path::absolute(self.directory.clone().unwrap_or_else(|| root.join(DIRECTORY)))?;
        let mark = Mark::read(root)?;
        if let Some(mark) = mark.as_ref().filter(|_| !directory.join(USERS_FILE).exists()) {
            return Err(mark.other_users());
        }
        let secured = Secured::open(&directory).map_err(|error| {
            io::Error::other(format!("cannot use {} for --secure: {error}", directory.display()))
        })?;
        let fingerprint = &secured.users[0].salt;
        match mark {
            Some(mark) if mark.fingerprint != *fingerprint => return Err(mark.other_users()),
            Some(_) => {}
            None => {
                fs::create_dir_all(root)?;
                let mut file = File::create(root.join(MARK))?;
                fill(&mut file, &root.join(MARK), &format!("{fingerprint}\n{}\n", directory.display()))?;
            }
        }
        secured.restrict()?;
        let security = self.security(&secured).map_err(io::Error::other)?;
        let credentials = secured.users.iter().flat_map(|user| {
            [ScramMechanism::Sha256, ScramMechanism::Sha512]
                .map(|mechanism| (user.name.to_owned(), mechanism, user.credential(mechanism)))
        });
        let access = AccessConfig {
            authorizer: Some(self.authorizer.clone()),
            names_clients: true,
            initial_credentials: credentials.collect(),
            initial_acls: acls_of_app(),
        };
        Ok((secured, security, access))
    }

    fn security(&self, secured: &Secured) -> Result<ProcessSecurity, String> {
        let path = |file: &str| secured.directory.join(file).display().to_string();
        let passwords: Vec<String> =
            secured.users.iter().map(|user| format!("user_{}=\"{}\"", user.name, user.password)).collect();
        let User { name, password, .. } = &secured.users[0];
        let jaas = format!(
            "PlainLoginModule required username=\"{name}\" password=\"{password}\" {};",
            passwords.join(" ")
        );
        let tokens = if self.settings.contains_key(KEY_SET) { ",OAUTHBEARER" } else { "" };
        let own = [
            ("ssl.keystore.location", path(SERVER_FILE)),
            ("ssl.truststore.location", path(CA_FILE)),
            ("sasl.enabled.mechanisms", format!("PLAIN,SCRAM-SHA-256,SCRAM-SHA-512{tokens}")),
            ("listener.name.sasl_ssl.plain.sasl.jaas.config", jaas),
        ];
        let file = self
            .settings
            .clone()
            .into_iter()
            .chain(own.map(|(name, value)| (name.to_owned(), value)))
            .collect();
        let settings =
            ListenerSettings { name: PROTOCOL, protocol: PROTOCOL, file: &file, of_nodes: Some("PLAIN") };
        let client = settings.client()?;
        Ok(ProcessSecurity {
            listeners: vec![settings.listener()?],
            to_brokers: client.clone(),
            to_controllers: client,
        })
    }
}

/// Ties a cluster's data to the users that it was secured with.
pub(super) struct Mark {
    file: PathBuf,
    fingerprint: String,
    directory: String,
}

impl Mark {
    pub(super) fn read(root: &Path) -> io::Result<Option<Mark>> {
        let file = root.join(MARK);
        let text = file.exists().then(|| FileLimit::SETTINGS.read_text(&file)).transpose()?;
        Ok(text.map(|text| {
            let (fingerprint, directory) = text.trim_end().split_once('\n').unwrap_or_default();
            Mark { file, fingerprint: fingerprint.trim().to_owned(), directory: directory.to_owned() }
        }))
    }

    fn other_users(&self) -> io::Error {
        io::Error::other(format!(
            "this cluster was secured with other users or passwords; pass --secure {} with its {USERS_FILE} unchanged. To replace the \
             credentials of broker, admin and app, and to create app's ACLs again, delete {}",
            self.directory,
            self.file.display()
        ))
    }

    pub(super) fn not_secure(&self) -> io::Error {
        io::Error::other(format!(
            "this cluster was started with --secure {}; pass that again, or delete {} to run without TLS, logins and ACLs",
            self.directory,
            self.file.display()
        ))
    }
}

/// Everything with topics, groups and transactions, and no change of the cluster.
fn acls_of_app() -> Vec<Acl> {
    let all = [ResourceType::Topic, ResourceType::Group, ResourceType::TransactionalId]
        .map(|kind| (kind, ResourcePattern::WILDCARD, AclOperation::All));
    let described = [AclOperation::Describe, AclOperation::DescribeConfigs]
        .map(|operation| (ResourceType::Cluster, ResourcePattern::CLUSTER, operation));
    let acl = |(resource_type, name, operation): (_, &str, _)| Acl {
        pattern: ResourcePattern { resource_type, pattern_type: PatternType::Literal, name: name.to_owned() },
        entry: AclEntry {
            principal: format!("User:{APP}"),
            host: ResourcePattern::WILDCARD.to_owned(),
            operation,
            permission: AclPermission::Allow,
        },
    };
    all.into_iter().chain(described).map(acl).collect()
}

struct User {
    name: &'static str,
    password: String,
    salt: String,
}

impl User {
    fn credential(&self, mechanism: ScramMechanism) -> ScramCredential {
        let StoredKeys { salt, iterations, stored_key, server_key } =
            StoredKeys::new(mechanism == ScramMechanism::Sha512, &self.password, self.salt.as_bytes());
        ScramCredential { salt, iterations: iterations.cast_signed(), stored_key, server_key }
    }
}

/// The directory of a secured cluster.
pub struct Secured {
    directory: PathBuf,
    users: Vec<User>,
    control_token: String,
}

impl std::fmt::Debug for Secured {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Secured").field("directory", &self.directory).finish_non_exhaustive()
    }
}

impl Secured {
    fn open(directory: &Path) -> io::Result<Secured> {
        directory.parent().map(fs::create_dir_all).transpose()?;
        let mut builder = DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(directory)?;
        let mut secured = Secured {
            directory: directory.to_owned(),
            users: Vec::new(),
            control_token: base36(&random::<32>()),
        };
        if !directory.join(USERS_FILE).exists() {
            if fs::read_dir(directory)?.next().is_some() {
                return Err(io::Error::other(
                    "it has other files, which could be overwritten; name a new or empty directory",
                ));
            }
            let word = || base36(&random::<32>());
            let lines = USERS.map(|name| format!("{name}.password={}\n{name}.salt={}\n", word(), word()));
            secured.write(USERS_FILE, &lines.concat())?;
        }
        let text = FileLimit::SETTINGS.read_text(&directory.join(USERS_FILE))?;
        let stored: Properties = lines(&text).into_iter().filter_map(|line| line.setting.ok()).collect();
        for name in USERS {
            let is_plain =
                |value: &&String| !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_alphanumeric());
            let get = |part: &str| {
                let missing = || {
                    io::Error::other(format!(
                        "{USERS_FILE} needs {name}.{part}, of letters and digits; delete the directory to get new users"
                    ))
                };
                stored.get(&format!("{name}.{part}")).filter(is_plain).cloned().ok_or_else(missing)
            };
            secured.users.push(User { name, password: get("password")?, salt: get("salt")? });
        }
        if stored.len() > 2 * USERS.len() {
            return Err(io::Error::other(format!(
                "{USERS_FILE} has other users; remove them, and create them with kafka-configs"
            )));
        }
        let all: String =
            secured.users.iter().map(|user| format!("{} {} ", user.password, user.salt)).collect();
        secured.users[0].salt =
            base36(&StoredKeys::new(false, &all, secured.users[0].salt.as_bytes()).stored_key);
        if !directory.join(CA_FILE).exists() {
            secured.issue_certificates()?;
        }
        Ok(secured)
    }

    /// The CA's own comes last, and tells that all are there.
    fn issue_certificates(&self) -> io::Result<()> {
        let authority = Authority::new("Tribunal CA").map_err(io::Error::other)?;
        let issue = |name: &str, hosts: &[&str]| authority.issue(name, hosts).map_err(io::Error::other);
        self.write(SERVER_FILE, &issue(USERS[0], &["localhost", "127.0.0.1", "::1"])?)?;
        [ADMIN, APP].iter().try_for_each(|user| self.write(&format!("{user}.pem"), &issue(user, &[])?))?;
        self.write(CA_FILE, &authority.certificate())
    }

    /// Replaces a file in one step, with one that only its owner can read.
    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        let temporary = self.directory.join(format!(".{}", base36(&random::<12>())));
        let mut options = File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut file = options.write(true).create_new(true).open(&temporary)?;
        fill(&mut file, &temporary, text)?;
        fs::rename(temporary, self.directory.join(name))
    }

    /// Keeps other users out of a directory that the user has made, or has copied with its keys.
    fn restrict(&self) -> io::Result<()> {
        private::restrict(&self.directory)?;
        let files = [USERS_FILE, CA_FILE, SERVER_FILE, &format!("{ADMIN}.pem"), &format!("{APP}.pem")];
        files.iter().try_for_each(|name| private::restrict(&self.directory.join(name)))
    }

    /// What a request to the control port must have. Each start has a new one.
    #[must_use]
    pub fn control_token(&self) -> &str {
        &self.control_token
    }

    /// Writes that token as an HTTP header. `curl -H @FILE` reads it, so that no command line has the token.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_control_header(&self) -> io::Result<()> {
        self.write(CONTROL_FILE, &format!("Authorization: Bearer {}\n", self.control_token))
    }

    /// Writes each user's settings for Java (`.properties`), and for librdkafka and kcat (`.conf`). Returns the directory.
    ///
    /// # Errors
    /// If a file cannot be read or written.
    pub fn write_client_settings(&self, bootstrap: &str) -> io::Result<&Path> {
        let ca = self.directory.join(CA_FILE);
        let certificate = FileLimit::SETTINGS.read_text(&ca)?.lines().collect::<Vec<_>>().join("\\n");
        let common = format!(
            "bootstrap.servers={bootstrap}\nsecurity.protocol={PROTOCOL}\nsasl.mechanism=SCRAM-SHA-512\n"
        );
        for User { name, password, .. } in &self.users[1..] {
            let java = format!(
                "{common}sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{name}\" \
                 password=\"{password}\";\nssl.truststore.type=PEM\nssl.truststore.certificates={certificate}\n"
            );
            self.write(&format!("{name}.properties"), &java)?;
            let librdkafka = format!(
                "{common}sasl.username={name}\nsasl.password={password}\nssl.ca.location={}\n",
                ca.display()
            );
            self.write(&format!("{name}.conf"), &librdkafka)?;
        }
        Ok(&self.directory)
    }
}

/// Writes a new file durably. If that fails, as on a full disk, the file is removed, because the next start would refuse it.
fn fill(file: &mut File, path: &Path, text: &str) -> io::Result<()> {
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).inspect_err(|_| _ = fs::remove_file(path))
}

/// Digits and lowercase letters need no quoting anywhere. Each has about five bits.
fn base36(bytes: &[u8]) -> String {
    bytes.iter().filter_map(|byte| char::from_digit(u32::from(byte % 36), 36)).collect()
}
