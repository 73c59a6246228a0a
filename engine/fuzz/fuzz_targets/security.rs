//! What a user or a server gives to a secured client: a JAAS text, a store, and the responses of a SCRAM login.

#![no_main]

use libfuzzer_sys::fuzz_target;
use tribunal_security::store::{Identity, Password, Source};
use tribunal_security::{Security, jaas};

fuzz_target!(|bytes: &[u8]| {
    let _ = jaas::options(&String::from_utf8_lossy(bytes));

    let (source, password) =
        (Source::new("store", bytes), Password { name: "password", value: Some("password") });
    let _ = (source.certificates(password), Identity::new(&source, None, password, password));

    let settings = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "SCRAM-SHA-256"),
        ("sasl.username", "u"),
        ("sasl.password", "p"),
    ];
    let security = Security::new(settings).expect("valid settings");
    let (mut login, first) = security.credentials().expect("SASL").begin().expect("a nonce");
    // A challenge is looked at further only if it repeats the client's nonce.
    let mut responses = bytes.split(|byte| *byte == b'\n');
    let challenge = [&first[b"n,,n=u,".len()..], responses.next().unwrap_or_default()].concat();
    if login.next(&challenge).is_ok() {
        assert!(
            login.next(responses.next().unwrap_or_default()).is_err(),
            "a signature without the password"
        );
    }
});
