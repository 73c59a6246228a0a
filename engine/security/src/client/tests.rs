//! Settings as people have them, against a TLS server in memory.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd};
use rustls::RootCertStore;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::CertifiedKey;

use super::Security;
use crate::testing::{assert_refused, handshake};
use crate::tls::provider;

type Authority = CertifiedIssuer<'static, KeyPair>;
type Issued = (rcgen::Certificate, KeyPair);

fn parameters(common: &str, names: &[&str]) -> CertificateParams {
    let mut parameters =
        CertificateParams::new(names.iter().map(ToString::to_string).collect::<Vec<_>>()).unwrap();
    parameters.distinguished_name.push(DnType::CommonName, common);
    parameters
}

fn authority(name: &str) -> Authority {
    let mut parameters = parameters(name, &[]);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(parameters, KeyPair::generate().unwrap()).unwrap()
}

fn issue(parameters: &CertificateParams, by: Option<&Authority>) -> Issued {
    let key = KeyPair::generate().unwrap();
    (by.map_or_else(|| parameters.self_signed(&key), |by| parameters.signed_by(&key, by)).unwrap(), key)
}

/// Connects to a server with this certificate, which asks for a client's if it has a CA for them.
fn connect(
    settings: &[(&str, &str)],
    host: &str,
    server: &Issued,
    of_clients: Option<&Authority>,
) -> Result<(), String> {
    let roots = of_clients.map(|authority| {
        let mut roots = RootCertStore::empty();
        roots.add(authority.der().clone()).unwrap();
        roots
    });
    let key = PrivateKeyDer::Pkcs8(server.1.serialize_der().into());
    handshake(
        settings,
        host,
        CertifiedKey::from_der(vec![server.0.der().clone()], key, &provider()).unwrap(),
        roots,
    )
}

#[test]
fn a_certificate_must_be_trusted_valid_and_for_the_host() {
    let (ours, other) = (authority("ours"), authority("other"));
    let trust = ours.pem();
    let trusting = [("ssl.truststore.certificates", trust.as_str())];
    let broker = parameters("evil.example", &["kafka.example", "10.0.0.1"]);
    let good = issue(&broker, Some(&ours));
    for host in ["kafka.example", "KAFKA.example", "10.0.0.1"] {
        assert_eq!(connect(&trusting, host, &good, None), Ok(()));
    }
    let names = "not for the host name evil.example, but for kafka.example, 10.0.0.1";
    assert_refused(connect(&trusting, "evil.example", &good, None), names);
    assert_refused(connect(&trusting, "10.0.0.2", &good, None), "not for the host name");
    for issuer in [Some(&other), Some(&authority("ours")), None] {
        assert_refused(connect(&trusting, "kafka.example", &issue(&broker, issuer), None), "unknown CA");
    }
    let mut old = broker.clone();
    old.not_after = date_time_ymd(2020, 1, 1);
    assert_refused(connect(&trusting, "kafka.example", &issue(&old, Some(&ours)), None), "has expired");

    for off in ["", "none"] {
        let any_name = [trusting[0], ("ssl.endpoint.identification.algorithm", off)];
        assert_eq!(connect(&any_name, "evil.example", &good, None), Ok(()));
        assert_refused(
            connect(&any_name, "kafka.example", &issue(&broker, Some(&other)), None),
            "unknown CA",
        );
    }
    assert_eq!(
        connect(&[("enable.ssl.certificate.verification", "false")], "x", &issue(&old, None), None),
        Ok(())
    );
}

#[test]
fn a_common_name_and_a_self_signed_certificate_count_as_in_java() {
    let mut own = parameters("*.kafka.example", &[]);
    own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let trusting_itself =
        |server: &Issued, host| connect(&[("ssl.ca.pem", &server.0.pem())], host, server, None);
    let server = issue(&own, None);
    assert_eq!(trusting_itself(&server, "one.kafka.example"), Ok(()));
    for host in ["kafka.example", "a.b.kafka.example", "one.kafka.example.org"] {
        assert_refused(trusting_itself(&server, host), "not for the host name");
    }
    assert_refused(
        connect(&[("ssl.ca.pem", &server.0.pem())], "a.kafka.example", &issue(&own, None), None),
        "unknown CA",
    );
    own.not_after = date_time_ymd(2020, 1, 1);
    assert_refused(trusting_itself(&issue(&own, None), "one.kafka.example"), "has expired");
}

#[test]
fn a_client_shows_its_certificate() {
    let ours = authority("ours");
    let (server, trust) = (issue(&parameters("broker", &["broker"]), Some(&ours)), ours.pem());
    let with = |(certificate, key): (&Issued, &Issued)| {
        // A properties file joins the lines of a value.
        let (chain, key) = (certificate.0.pem().replace('\n', " "), key.1.serialize_pem().replace('\n', ""));
        let settings =
            [("ssl.ca.pem", &*trust), ("ssl.keystore.certificate.chain", &chain), ("ssl.keystore.key", &key)];
        connect(&settings, "broker", &server, Some(&ours))
    };
    let [app, stranger] = [Some(&ours), None].map(|by| issue(&parameters("app", &[]), by));
    assert_eq!(with((&app, &app)), Ok(()));
    assert_refused(with((&stranger, &stranger)), "trusts the client's certificate");
    assert_refused(with((&app, &stranger)), "does not belong");
    assert_refused(
        connect(&[("ssl.ca.pem", &trust)], "broker", &server, Some(&ours)),
        "requires a client certificate",
    );
}

#[test]
fn java_and_librdkafka_name_the_same_login() {
    let java = [
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", "M required username=\"app\" password=\"hunter2\";"),
    ];
    let librdkafka = [("sasl.mechanisms", "PLAIN"), ("sasl.username", "app"), ("sasl.password", "hunter2")];
    for settings in [&java[..], &librdkafka] {
        let security =
            Security::new([("security.protocol", "sasl_plaintext")].iter().chain(settings).copied()).unwrap();
        let (login, first) = security.credentials().unwrap().begin().unwrap();
        assert_eq!(first, b"\0app\0hunter2");
        assert_eq!(login.shown("no hunter2\nhere."), "no (hidden) here");
        assert_eq!(format!("{security:?}"), "SASL_PLAINTEXT");
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the token is in a file")]
fn a_token_is_read_for_each_login() {
    let file = tempfile::NamedTempFile::with_prefix("a token").unwrap();
    let url = format!("file://{}", file.path().display()).replace(' ', "%20");
    let settings = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "OAUTHBEARER"),
        ("sasl.oauthbearer.token.endpoint.url", &url),
        ("sasl.jaas.config", "M required extension_pool=\"a\";"),
    ];
    std::fs::write(&file, "{\"access_token\": \"hunter2\"}").unwrap();
    assert_refused(Security::new(settings), "an access token, and nothing else");
    std::fs::write(&file, "old").unwrap();
    let security = Security::new(settings).unwrap();
    std::fs::write(&file, "\u{feff}new.token\r\n").unwrap();
    let (mut login, first) = security.credentials().unwrap().begin().unwrap();
    assert_eq!(first, b"n,,\x01auth=Bearer new.token\x01pool=a\x01\x01");
    assert_eq!(login.next(b"{\"status\":\"invalid_token\"}"), Ok(Some(vec![1])));
    assert!(login.next(b"").is_err());
}

#[test]
fn a_setting_that_cannot_be_honoured_is_refused_without_its_value() {
    let large = tempfile::NamedTempFile::new().unwrap();
    large.as_file().set_len((4 << 20) + 1).unwrap();
    for (text, cause) in [
        ("sasl.password=hunter2", "`security.protocol` is missing"),
        ("security.protocol=hunter2", "must be one of PLAINTEXT, SSL"),
        ("security.protocl=SSL", "check its spelling"),
        ("security.protocol=SASL_PLAINTEXT", "GSSAPI, is not supported"),
        ("security.protocol=SASL_PLAINTEXT|sasl.mechanism=GSSAPI", "must be one of PLAIN"),
        (
            "security.protocol=SASL_PLAINTEXT|sasl.mechanism=PLAIN|sasl.password=hunter2",
            "the username is missing",
        ),
        ("security.protocol=SASL_PLAINTEXT|sasl.mechanism=PLAIN|sasl.mechanisms=SCRAM-SHA-256", "set either"),
        (
            "security.protocol=SASL_PLAINTEXT|sasl.mechanism=OAUTHBEARER|sasl.oauthbearer.token.endpoint.url=https://hunter2@a",
            "without a user or a password",
        ),
        ("security.protocol=SSL|sasl.client.callback.handler.class=a.B", "Java classes"),
        ("security.protocol=SSL|ssl.crl.location=a", "revocation"),
        ("security.protocol=SSL|ssl.ca.location=-----BEGIN hunter2", "must name a file"),
        ("security.protocol=SSL|ssl.ca.location=/dev/zero", "not a regular file"),
        (&format!("security.protocol=SSL|ssl.ca.location={}", large.path().display()), "larger than 4 MiB"),
        ("security.protocol=SSL|ssl.ca.pem=hunter2", "no certificate"),
    ] {
        assert_refused(Security::new(text.split('|').map(|one| one.split_once('=').unwrap())), cause);
    }
}
