//! `database.sslmode`, and the files that go with it.

use std::path::Path;

use tribunal_security::store::{Identity, Password, Source};
use tribunal_security::tls::{Connector, Trust, Verification, Versions};

use crate::Settings;

const ROOTS: &str = "database.sslrootcert";
const PASSWORD: &str = "database.sslpassword";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// How the connections to one database are encrypted.
pub(super) struct Tls {
    mode: Mode,
    connector: Option<Connector>,
}

impl Tls {
    pub(super) fn new(settings: &mut Settings) -> Tls {
        let modes = [
            ("disable", Mode::Disable),
            ("allow", Mode::Allow),
            ("prefer", Mode::Prefer),
            ("require", Mode::Require),
            ("verify-ca", Mode::VerifyCa),
            ("verify-full", Mode::VerifyFull),
        ];
        let mode = settings.choice("database.sslmode", Mode::Prefer, &modes);
        settings.only("database.sslfactory", &["org.postgresql.ssl.LibPQFactory"], "; use database.sslmode");
        let given = [ROOTS, "database.sslcert", "database.sslkey", PASSWORD]
            .map(|name| settings.take(name).filter(|value| !value.is_empty()));
        let connector = (mode != Mode::Disable).then(|| connector(mode, given)).transpose();
        Tls {
            mode,
            connector: connector.unwrap_or_else(|problem| {
                settings.problem(problem);
                None
            }),
        }
    }

    /// With and without what to connect, in order. Beyond loopback, only `disable` goes without TLS.
    pub(super) fn attempts(&self, is_loopback: bool) -> Vec<Option<&Connector>> {
        match (self.mode, self.connector.as_ref()) {
            (Mode::Disable, _) => vec![None],
            (Mode::Allow, tls) if is_loopback => vec![None, tls],
            (Mode::Prefer, tls) if is_loopback => vec![tls, None],
            (_, tls) => Vec::from_iter(tls.map(Some)),
        }
    }
}

fn connector(
    mode: Mode,
    [roots, certificate, key, password]: [Option<String>; 4],
) -> Result<Connector, String> {
    let file =
        |name: &str, path: Option<String>| path.map(|path| Source::file(name, Path::new(&path))).transpose();
    let password = Password { name: PASSWORD, value: password.as_deref() };
    // As in libpq, a CA that is named is also checked.
    let checks_issuer = roots.is_some() || mode == Mode::VerifyCa;
    let is_of_system = roots.as_deref().is_none_or(|roots| roots == "system");
    let trust = || match file(ROOTS, roots.filter(|_| !is_of_system))? {
        Some(source) => Trust::new(source.certificates(password)?).map_err(|problem| source.problem(problem)),
        None => Trust::of_system(),
    };
    let verification = match mode {
        Mode::VerifyFull => Verification::IssuerAndName(trust()?),
        _ if checks_issuer && is_of_system => {
            return Err(format!(
                "anybody can get a certificate from the system's CAs; name a file in `{ROOTS}`, or use database.sslmode=verify-full"
            ));
        }
        _ if checks_issuer => Verification::Issuer(trust()?),
        _ => Verification::Nothing,
    };
    let identity = match (file("database.sslkey", key)?, file("database.sslcert", certificate)?) {
        (Some(key), chain) => Some(Identity::new(&key, chain.as_ref(), password, password)?),
        (None, Some(chain)) => return Err(chain.problem("its key is missing; set `database.sslkey`")),
        (None, None) => None,
    };
    Connector::new(verification, identity, Versions::Both, ROOTS)
}
