//! Stores that keytool has made, and keys that OpenSSL has made.

use super::{Identity, Password, Source};
use crate::testing::{NO_PASSWORD, PASSWORD, assert_refused, file, handshake, path, server};
use crate::tls::Trust;

fn trusting(store: &str, password: &str) -> Result<(), String> {
    let store = path(&format!("stores/{store}"));
    let settings = [
        ("ssl.truststore.type", "JKS"),
        ("ssl.truststore.location", &store),
        ("ssl.truststore.password", password),
    ];
    handshake(&settings, "kafka.example", server("v1-by-middle"), None)
}

/// Connects to a server that requires the client's certificate, and needs the CA between it and the root.
fn showing(identity: &[(&str, &str)]) -> Result<(), String> {
    let roots = Trust::new(file("chains/trusted.pem").certificates(NO_PASSWORD).unwrap()).unwrap().roots;
    let trusted = path("chains/trusted.pem");
    let settings = [&[("ssl.ca.location", &*trusted)], identity].concat();
    handshake(&settings, "kafka.example", server("v1-by-root"), Some(roots))
}

fn with_store(store: &str, of_store: &str, of_key: &str) -> Result<(), String> {
    let store = path(&format!("stores/{store}"));
    showing(&[
        ("ssl.keystore.location", &store),
        ("ssl.keystore.password", of_store),
        ("ssl.key.password", of_key),
    ])
}

fn with_key(key: &str, password: &str) -> Result<(), String> {
    let (key, chain) = (path(&format!("keys/{key}.key")), path("keys/chain.pem"));
    showing(&[
        ("ssl.key.location", &key),
        ("ssl.certificate.location", &chain),
        ("ssl.key.password", password),
    ])
}

#[test]
fn a_truststore_of_java_opens_with_and_without_its_password() {
    for store in ["trust.jks", "trust.jceks", "open.p12"] {
        assert_eq!((trusting(store, PASSWORD), trusting(store, "")), (Ok(()), Ok(())), "{store}");
    }
    assert_eq!(trusting("trust.p12", PASSWORD), Ok(()));
    for store in ["trust.jks", "trust.jceks", "trust.p12"] {
        assert_refused(trusting(store, "hunter3"), "`ssl.truststore.password` does not open it");
    }
    // The CA in the chain of a key is not trusted.
    assert_refused(trusting("app.jks", PASSWORD), "unknown CA");
}

#[test]
fn a_jks_keystore_has_a_password_for_the_store_and_one_for_the_key() {
    assert_eq!(with_store("app.jks", PASSWORD, ""), Ok(()));
    assert_eq!(with_store("app.jks", PASSWORD, PASSWORD), Ok(()));
    let (of_store, of_key) = ("hunter-gr\u{fc}n", "hunter-\u{20ac}-key");
    assert_eq!(with_store("two-passwords.jks", of_store, of_key), Ok(()));
    for (store, of_store, of_key, cause) in [
        ("two-passwords.jks", of_store, "", "it is encrypted; set `ssl.key.password`"),
        ("two-passwords.jks", of_store, "hunter3", "`ssl.key.password` does not open it"),
        ("two-passwords.jks", "hunter3", of_key, "`ssl.keystore.password` does not open it"),
        ("app.jks", "", "", "it is encrypted; set `ssl.keystore.password`"),
        ("trust.jks", PASSWORD, "", "it has no private key"),
        ("app.jceks", PASSWORD, "", "keytool -importkeystore"),
    ] {
        assert_refused(with_store(store, of_store, of_key), cause);
    }
}

#[test]
fn a_jks_store_that_is_cut_or_changed_is_refused() {
    let (bytes, password) = (file("stores/app.jks").bytes, Password { value: Some(PASSWORD), ..NO_PASSWORD });
    for at in 4..bytes.len() {
        assert_refused(Source::new("cut", &bytes[..at]).certificates(NO_PASSWORD), "corrupt or incomplete");
        let mut changed = bytes.clone();
        changed[at] ^= 0x80;
        assert!(Identity::new(&Source::new("changed", &changed), None, password, password).is_err(), "{at}");
    }
}

#[test]
fn a_pkcs12_store_can_have_pbmac1() {
    assert_eq!(with_store("pbmac1.p12", PASSWORD, ""), Ok(()));
    assert_refused(with_store("pbmac1.p12", "hunter3", ""), "`ssl.keystore.password` does not open it");
}

#[test]
fn keys_with_older_kinds_of_encryption_are_decrypted() {
    let schemes = "PBES2 PBE-SHA1-3DES PBE-SHA1-2DES PBE-SHA1-RC2-40 PBE-SHA1-RC2-128 PBE-SHA1-DES PBE-SHA1-RC2-64 PBE-MD5-DES \
                   PBE-MD5-RC2-64 traditional-aes128 traditional-aes192 traditional-aes256 traditional-des3 traditional-des";
    for key in schemes.split(' ') {
        assert_eq!(with_key(key, PASSWORD), Ok(()), "{key}");
        assert_refused(with_key(key, "hunter3"), "`ssl.key.password` does not open it");
        assert_refused(with_key(key, ""), "it is encrypted; set `ssl.key.password`");
    }
    assert_refused(
        with_key("PBE-SHA1-RC4-128", PASSWORD),
        "its encryption (RC4 with 128 bits) is not supported",
    );
    assert_refused(with_key("secp256k1", ""), "its key (secp256k1) is not supported");
}
