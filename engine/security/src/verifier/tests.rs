//! Chains that OpenSSL has made. Java accepts each one that is accepted here.

use rustls::sign::CertifiedKey;

use crate::store::{Identity, Password};
use crate::testing::{NO_PASSWORD, PASSWORD, assert_refused, file, handshake, path, server};

const ANY_HOST: (&str, &str) = ("ssl.endpoint.identification.algorithm", "");

/// The result is the same with TLS 1.2 and 1.3.
fn connect(key: &CertifiedKey, host: &str, more: &[(&str, &str)]) -> Result<(), String> {
    let trusted = path("chains/trusted.pem");
    let [old, new] = ["TLSv1.2", "TLSv1.3"].map(|version| {
        let settings = [("ssl.truststore.location", &*trusted), ("ssl.enabled.protocols", version)];
        handshake(&[&settings, more].concat(), host, key.clone(), None)
    });
    assert_eq!(old, new);
    new
}

#[test]
fn a_certificate_of_version_1_is_accepted_for_its_common_name() {
    for chain in ["v1-by-root", "v1-by-rsa", "v1-by-old-root", "v1-by-middle", "v1-by-permitted"] {
        let key = server(chain);
        assert_eq!(connect(&key, "KAFKA.example", &[]), Ok(()), "{chain}");
        assert_refused(connect(&key, "other.example", &[]), "host name other.example, but for kafka.example");
        assert_refused(connect(&key, "10.0.0.1", &[]), "not for the host name");
        assert_eq!(connect(&key, "10.0.0.1", &[ANY_HOST]), Ok(()), "{chain}");
    }
}

#[test]
fn a_certificate_of_version_1_needs_a_valid_chain() {
    for (chain, cause) in [
        ("v1-expired", "has expired"),
        ("v1-future", "not valid yet"),
        ("v1-by-expired", "has expired"),
        ("v1-by-no-ca", "unknown CA"),
        ("v1-by-no-ca-root", "unknown CA"),
        ("v1-by-no-signing", "unknown CA"),
        ("v1-by-old-middle", "unknown CA"),
        ("v1-by-too-deep", "the CA above it may not certify"),
        ("v1-by-constrained", "a name that its CA may not certify"),
    ] {
        assert_refused(connect(&server(chain), "kafka.example", &[]), cause);
        assert_refused(connect(&server(chain), "kafka.example", &[ANY_HOST]), cause);
    }
    let mut alone = server("v1-by-middle");
    alone.cert.truncate(1);
    assert_refused(connect(&alone, "kafka.example", &[]), "unknown CA");
}

#[test]
fn a_certificate_of_version_1_needs_its_signature_and_its_key() {
    let mut changed = server("v1-by-root");
    let mut bytes = changed.cert[0].to_vec();
    let name = bytes.windows(5).position(|five| five == b"kafka").unwrap();
    bytes[name] = b'x';
    changed.cert[0] = bytes.into();
    assert_refused(connect(&changed, "xafka.example", &[]), "unknown CA");

    let password = Password { value: Some(PASSWORD), ..NO_PASSWORD };
    let other = Identity::new(&file("stores/app.jks"), None, password, password).unwrap().0.key;
    let borrowed = CertifiedKey::new(server("v1-by-root").cert, other);
    assert!(connect(&borrowed, "kafka.example", &[]).is_err());
}

#[test]
fn a_common_name_obeys_the_constraints_of_its_ca() {
    for host in ["kafka.example", "10.0.0.1"] {
        assert_eq!(connect(&server("v3-by-permitted"), host, &[]), Ok(()));
        assert_refused(
            connect(&server("v3-by-constrained"), host, &[]),
            "a name that its CA may not certify",
        );
    }
}

#[test]
fn large_curves_sign_with_sha_512_and_other_algorithms_are_named() {
    for chain in ["sha512-by-P-384", "sha512-by-P-521"] {
        assert_eq!(connect(&server(chain), "kafka.example", &[]), Ok(()), "{chain}");
    }
    for (chain, cause) in [
        ("sha1-by-rsa", "uses RSA with SHA-1, which is not supported"),
        ("sha512-by-secp256k1", "uses secp256k1, which is not supported"),
        ("sha512-by-short", "uses an RSA key of 1024 bits, which is not supported"),
    ] {
        assert_refused(connect(&server(chain), "kafka.example", &[]), cause);
    }
}
