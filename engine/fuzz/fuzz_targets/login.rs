//! What a listener reads of a client without a password or a signed token: the messages of each mechanism. Also the rules that
//! map a certificate to a user, and the metadata records that hold credentials and ACLs.

#![no_main]

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use libfuzzer_sys::fuzz_target;
use tribunal_engine::metadata::MetadataRecord;
use tribunal_security::authority::Authority;
use tribunal_security::server::{ListenerSettings, Progress, Sasl};

const KEYS: &str = r#"{"keys":[{"kty":"RSA","kid":"a","n":"AQAB","e":"AQAB"},{"kty":"EC","crv":"P-256","x":"AA","y":"AA"},
    {"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;

fn settings(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

static SASL: LazyLock<Arc<Sasl>> = LazyLock::new(|| {
    let keys = std::env::temp_dir().join("tribunal-fuzz-keys.json");
    std::fs::write(&keys, KEYS).expect("a temporary file");
    // The fuzzer sees only the digest of a password, so it cannot learn it from a comparison.
    let file = settings(&[
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"),
        ("listener.name.l.plain.sasl.jaas.config", "m required user_a=\"9fe1c2d07b5a4e3f8d6c\";"),
        ("sasl.oauthbearer.jwks.endpoint.url", &format!("file://{}", keys.display())),
        ("sasl.oauthbearer.expected.audience", "kafka"),
        ("sasl.oauthbearer.expected.issuer", "us"),
    ]);
    let listener = ListenerSettings { name: "l", protocol: "SASL_PLAINTEXT", file: &file, of_nodes: None }.listener();
    listener.expect("valid settings").sasl.expect("SASL")
});

static KEY: LazyLock<String> = LazyLock::new(|| Authority::new("ca").and_then(|ca| ca.issue("a", &[])).expect("a certificate"));

fn log_in<'a>(mechanism: &str, messages: impl Iterator<Item = &'a [u8]>) {
    let mut exchange = SASL.begin(mechanism).expect("it is enabled");
    for message in messages {
        match exchange.next(message, Duration::from_secs(1)) {
            Ok(Progress::Lookup(_)) => _ = exchange.challenge(None, None),
            Ok(Progress::Done { user, .. }) => panic!("{user} got in"),
            Ok(Progress::Challenge(_)) | Err(_) => {}
        }
    }
}

fuzz_target!(|bytes: &[u8]| {
    let Some((choice, bytes)) = bytes.split_first() else { return };
    let lines = || bytes.split(|byte| *byte == b'\n');
    match choice % 7 {
        choice @ 0..4 => log_in(SASL.mechanisms().nth(choice.into()).expect("four mechanisms"), lines()),
        4 => {
            let token: Vec<String> = lines().map(|part| URL_SAFE_NO_PAD.encode(part)).collect();
            log_in("OAUTHBEARER", [format!("n,,\u{1}auth=Bearer {}\u{1}\u{1}", token.join(".")).as_bytes(), &[1]].into_iter());
        }
        5 => {
            let file = settings(&[("ssl.keystore.key", &KEY), ("ssl.principal.mapping.rules", &String::from_utf8_lossy(bytes))]);
            _ = ListenerSettings { name: "l", protocol: "SSL", file: &file, of_nodes: None }.listener();
        }
        _ => {
            if let Ok(record) = MetadataRecord::decode(bytes.to_vec().into()) {
                assert_eq!(MetadataRecord::decode(record.encode()), Ok(record));
            }
        }
    }
});
