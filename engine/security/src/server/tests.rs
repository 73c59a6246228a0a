//! Tests of the mechanisms, of tokens and of the settings of a listener.

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{CertificateParams, DnType, KeyPair};
use serde_json::{Value, json};

use super::principal::Rules;
use super::*;

const NOW: Duration = Duration::from_secs(1000);
const PLAIN_USERS: (&str, &str) =
    ("listener.name.in.plain.sasl.jaas.config", "m required user_ann=\"hunter2\";");

fn listener(
    protocol: &str,
    of_nodes: Option<&str>,
    pairs: &[(&str, &str)],
) -> Result<ListenerSecurity, String> {
    let file = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    ListenerSettings { name: "IN", protocol, file: &file, of_nodes }.listener()
}

fn sasl(pairs: &[(&str, &str)]) -> Arc<Sasl> {
    listener("SASL_PLAINTEXT", None, pairs).unwrap().sasl.unwrap()
}

/// What the server has sent to our own client, and how the login has ended. Only `ann` has a stored credential.
fn log_in(
    sasl: &Sasl,
    mechanism: &str,
    user: &str,
    password: &str,
) -> (Vec<String>, Result<String, Failure>) {
    let names = ["security.protocol", "sasl.mechanism", "sasl.username", "sasl.password"];
    let client = Security::new(names.into_iter().zip(["SASL_PLAINTEXT", mechanism, user, password])).unwrap();
    let stored = StoredKeys::new(mechanism.ends_with("512"), "hunter2", b"q1w2e3r4t5y6");
    let ((mut login, mut message), mut exchange) =
        (client.credentials().unwrap().begin().unwrap(), sasl.begin(mechanism).unwrap());
    let mut sent = Vec::new();
    loop {
        let response = match exchange.next(&message, NOW) {
            Ok(Progress::Lookup(user)) => {
                exchange.challenge((user == "ann").then(|| stored.clone()), Some(&stored))
            }
            Ok(Progress::Challenge(response)) => response,
            Ok(Progress::Done { message, user, .. }) => {
                assert_eq!(login.next(&message), Ok(None));
                return (sent, Ok(user));
            }
            Err(failure) => return (sent, Err(failure)),
        };
        message = login.next(&response).unwrap().unwrap();
        sent.push(String::from_utf8(response).unwrap());
    }
}

#[test]
fn an_unknown_user_and_a_wrong_password_cannot_be_told_apart() {
    let settings = [("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"), PLAIN_USERS];
    let (one, other) = (sasl(&settings), sasl(&settings));
    let salts = |sent: &[String]| {
        sent.iter().map(|text| text.split_once(",s=").unwrap().1.to_owned()).collect::<Vec<_>>()
    };
    let lengths = |sent: &[String]| sent.iter().map(String::len).collect::<Vec<_>>();
    for mechanism in one.mechanisms() {
        assert_eq!(log_in(&one, mechanism, "ann", "hunter2").1, Ok("ann".to_owned()));
        let (wrong, unknown) =
            (log_in(&one, mechanism, "ann", "hunter3"), log_in(&one, mechanism, "bob", "hunter2"));
        assert!(wrong.1.is_err());
        assert_eq!((lengths(&wrong.0), &wrong.1), (lengths(&unknown.0), &unknown.1));
        assert_eq!(
            salts(&unknown.0),
            salts(&log_in(&other, mechanism, "bob", "x").0),
            "every broker has the same salt for it"
        );
        assert!(mechanism == "PLAIN" || salts(&unknown.0) != salts(&wrong.0));
    }
}

#[test]
fn a_mechanism_can_have_its_own_session_time() {
    let own = ("listener.name.in.plain.connections.max.reauth.ms", "7000");
    let sasl = sasl(&[
        ("sasl.enabled.mechanisms", "PLAIN"),
        PLAIN_USERS,
        ("connections.max.reauth.ms", "1000"),
        own,
    ]);
    let progress = sasl.begin("PLAIN").unwrap().next(b"\0ann\0hunter2", NOW);
    assert!(
        matches!(progress, Ok(Progress::Done { session, .. }) if session == Some(Duration::from_secs(7)))
    );
}

#[test]
fn the_user_in_a_scram_listeners_jaas_gets_in_only_where_nodes_log_in_with_it() {
    let jaas =
        ("listener.name.in.scram-sha-256.sasl.jaas.config", "m required username=node password=secret;");
    let gets_in = |of_nodes, password| {
        let listener =
            listener("SASL_PLAINTEXT", of_nodes, &[("sasl.enabled.mechanisms", "SCRAM-SHA-256"), jaas]);
        log_in(&listener.unwrap().sasl.unwrap(), "SCRAM-SHA-256", "node", password).1.is_ok()
    };
    assert_eq!(
        [
            gets_in(Some("SCRAM-SHA-256"), "secret"),
            gets_in(Some("SCRAM-SHA-256"), "x"),
            gets_in(None, "secret")
        ],
        [true, false, false]
    );
}

fn token_key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

/// A key set with the first [`token_key`], and its URL.
#[expect(clippy::disallowed_methods, reason = "the key set is in a file")]
fn key_set() -> (tempfile::NamedTempFile, String) {
    let (file, x) =
        (tempfile::NamedTempFile::new().unwrap(), URL_SAFE_NO_PAD.encode(token_key(1).public_key()));
    std::fs::write(
        &file,
        json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": x}]}).to_string(),
    )
    .unwrap();
    let url = format!("file://{}", file.path().display());
    (file, url)
}

/// How a login ends with a token in whose header (0) or claims (1) one field is changed.
fn with_token(sasl: &Sasl, key: &Ed25519KeyPair, (part, name, value): (usize, &str, Value)) -> String {
    let mut parts = [
        json!({"alg": "EdDSA", "kid": "k"}),
        json!({"sub": "ann", "exp": 1060, "aud": ["x", "kafka"], "iss": "us"}),
    ];
    parts[part][name] = value;
    let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let message = format!(
        "n,,\u{1}auth=Bearer {signed}.{}\u{1}\u{1}",
        URL_SAFE_NO_PAD.encode(key.sign(signed.as_bytes()))
    );
    let mut exchange = sasl.begin("OAUTHBEARER").unwrap();
    match exchange.next(message.as_bytes(), NOW).unwrap() {
        Progress::Done { user, session, .. } => format!("{user} for {session:?}"),
        _ => exchange.next(&[1], NOW).unwrap_err().cause,
    }
}

#[test]
fn tokens_need_an_expected_issuer_and_audience_or_their_opt_outs() {
    let (_file, url) = key_set();
    let start = |settings: &str| {
        let own = settings.split_whitespace().filter_map(|setting| setting.split_once('='));
        let own: Vec<_> = own.map(|(name, value)| (format!("sasl.oauthbearer.{name}"), value)).collect();
        let mut pairs =
            vec![("sasl.enabled.mechanisms", "OAUTHBEARER"), ("sasl.oauthbearer.jwks.endpoint.url", &url)];
        pairs.extend(own.iter().map(|(name, value)| (name.as_str(), *value)));
        listener("SASL_PLAINTEXT", None, &pairs).map(|listener| listener.sasl.unwrap())
    };
    for (settings, expected) in [
        ("", "needs `sasl.oauthbearer.expected.audience`"),
        ("expected.issuer=us expected.audience=,", "needs `sasl.oauthbearer.expected.audience`"),
        ("expected.issuer=us allow.unverified.issuer=true", "allow.unverified.audience=true"),
        ("expected.audience=kafka", "needs `sasl.oauthbearer.expected.issuer`"),
        ("expected.audience=kafka expected.issuer=", "allow.unverified.issuer=true"),
        (
            "allow.unverified.audience=true allow.unverified.issuer=false",
            "needs `sasl.oauthbearer.expected.issuer`",
        ),
        ("expected.audience=kafka allow.unverified.issuer=yes", "must be true or false"),
    ] {
        let refusal = start(settings).err().unwrap_or_default();
        assert!(refusal.contains(expected), "{settings}: {refusal}");
    }
    let opt_outs = "allow.unverified.audience=true allow.unverified.issuer=TRUE";
    for (settings, admitted) in [
        ("expected.audience=kafka expected.issuer=us", [false, false]),
        ("expected.audience=kafka allow.unverified.issuer=true", [false, true]),
        ("allow.unverified.audience=true expected.issuer=us", [true, false]),
        (opt_outs, [true, true]),
        (&format!("{opt_outs} expected.audience=kafka expected.issuer=us"), [false, false]),
    ] {
        let sasl = start(settings).unwrap();
        let admits =
            |claim| with_token(&sasl, &token_key(1), (1, claim, json!("foreign"))).starts_with("ann for");
        assert_eq!(["aud", "iss"].map(admits), admitted, "{settings}");
    }
}

#[test]
fn a_token_needs_a_known_signature_and_valid_claims() {
    let ([key, stranger], (_file, url)) = ([1, 2].map(token_key), key_set());
    let sasl = sasl(&[
        ("sasl.enabled.mechanisms", "OAUTHBEARER"),
        ("sasl.oauthbearer.jwks.endpoint.url", &url),
        ("sasl.oauthbearer.expected.audience", "kafka,other"),
        ("listener.name.in.sasl.oauthbearer.expected.issuer", "us"),
    ]);
    let verify = |key: &Ed25519KeyPair, change: (usize, &str, Value)| with_token(&sasl, key, change);
    assert_eq!(verify(&key, (1, "aud", json!("other"))), "ann for Some(60s)");
    assert!(verify(&stranger, (1, "aud", json!("other"))).starts_with("no key"));
    for (change, expected) in [
        ((0, "alg", json!("none")), "no key"),
        ((0, "alg", json!("HS256")), "no key"),
        ((0, "kid", json!("l")), "no key"),
        ((0, "crit", json!(["b64"])), "no key"),
        ((1, "exp", json!(970)), "has expired"),
        ((1, "exp", Value::Null), "no expiry"),
        ((1, "nbf", json!(1031)), "not valid yet"),
        ((1, "aud", json!("kafka2")), "audience"),
        ((1, "aud", Value::Null), "audience"),
        ((1, "iss", json!("them")), "issuer"),
        ((1, "sub", json!(" ")), "no `sub`"),
    ] {
        let said = verify(&key, change);
        assert!(said.contains(expected), "{expected}: {said}");
    }
}

#[test]
fn a_subject_is_written_as_java_writes_it_and_mapped_by_the_first_rule_that_matches() {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = rcgen::DistinguishedName::new();
    for (kind, value) in [
        (DnType::CountryName, "DE"),
        (DnType::OrganizationName, "Shop, CN=admin "),
        (DnType::CommonName, "Ann"),
    ] {
        parameters.distinguished_name.push(kind, value);
    }
    let certificate = parameters.self_signed(&KeyPair::generate().unwrap()).unwrap();
    let user = |rules| Rules::new(rules).unwrap().user(certificate.der());
    assert_eq!(user("DEFAULT").unwrap(), r"CN=Ann,O=Shop\, CN\=admin\ ,C=DE");
    assert_eq!(user(r"RULE:CN=Bob/x/, RULE:^CN=(.*?),.*C=(\w+)$/$1_at\/$2/L,DEFAULT").unwrap(), "ann_at/de");
    assert!(user("RULE:CN=Ann/x/").unwrap_err().starts_with("no rule"));
    assert!(Rules::new("RULE:(/x/").is_err() && Rules::new("CN").is_err());
}

#[test]
fn a_listener_that_would_let_in_more_than_its_settings_say_is_refused() {
    let key = crate::authority::Authority::new("ca").unwrap().issue("server", &[]).unwrap();
    let plain = ("sasl.enabled.mechanisms", "PLAIN");
    for (protocol, settings, expected) in [
        ("SSL", &[][..], "`ssl.keystore.location`"),
        ("SSL", &[("ssl.keystore.key", &*key), ("ssl.client.auth", "required")], "`ssl.truststore.location`"),
        ("SSL", &[("ssl.keystore.key", &key), ("ssl.client.auth", "true")], "`ssl.client.auth`"),
        ("SSL", &[("ssl.keystore.key", &key), ("principal.builder.class", "com.shop.Names")], "Java classes"),
        (
            "SSL",
            &[("ssl.keystore.key", &key), ("ssl.cipher.suites", "TLS_RSA_WITH_AES_128_CBC_SHA")],
            "`ssl.cipher.suites`",
        ),
        ("SASL_PLAINTEXT", &[], "GSSAPI"),
        ("SASL_PLAINTEXT", &[plain], "no users"),
        (
            "SASL_PLAINTEXT",
            &[plain, PLAIN_USERS, ("listener.name.in.plain.sasl.server.callback.handler.class", "x.Ldap")],
            "Java classes",
        ),
        ("SASL_PLAINTEXT", &[("sasl.enabled.mechanisms", "OAUTHBEARER")], "file:///PATH"),
        ("TLS", &[], "security protocol"),
    ] {
        let refused = listener(protocol, None, settings).unwrap_err();
        assert!(refused.contains(expected) && !refused.contains("hunter2"), "{expected}: {refused}");
    }
}
