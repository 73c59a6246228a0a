//! Decides whether a server's certificate is accepted.
//!
//! Beyond webpki's rules, it accepts three things that Java and OpenSSL accept and that clusters rely on: a certificate that is
//! itself in the truststore, one of version 1, and a host name in the common name of a certificate without DNS names. Unlike
//! webpki, and like them, it lets only a CA issue certificates.

mod clients;
mod restated;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme};
use x509_parser::prelude::{X509Certificate, X509Version};
use x509_parser::public_key::PublicKey;

pub(crate) use self::clients::ClientVerifier;
use self::restated::Restated;

/// The certificates that a client or a listener trusts.
#[derive(Debug)]
pub struct Trust {
    pub(crate) roots: RootCertStore,
    /// Those of the roots that may issue certificates.
    issuers: RootCertStore,
    certificates: Vec<CertificateDer<'static>>,
}

impl Trust {
    /// These certificates, and those that they have issued.
    ///
    /// # Errors
    /// None of them can be used.
    pub fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Trust, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        if roots.is_empty() {
            Err("it has no valid certificate".to_owned())
        } else {
            let mut issuers = RootCertStore::empty();
            issuers
                .add_parsable_certificates(certificates.iter().filter(|one| may_issue(one, true)).cloned());
            Ok(Trust { roots, issuers, certificates })
        }
    }

    /// The system's roots, or those that `SSL_CERT_FILE` or `SSL_CERT_DIR` names.
    ///
    /// # Errors
    /// There are none.
    pub fn of_system() -> Result<Trust, String> {
        Trust::new(rustls_native_certs::load_native_certs().certs).map_err(|_| {
            "the system has no root certificates; install them, or name the certificate of the server's CA".to_owned()
        })
    }

    pub(crate) fn of_directory(path: &Path) -> Result<Trust, String> {
        Trust::new(rustls_native_certs::load_certs_from_paths(None, Some(path)).certs)
            .map_err(|problem| format!("the directory {}: {problem}", path.display()))
    }
}

/// What is checked of a server's certificate.
#[derive(Debug)]
pub enum Verification {
    /// The connection is encrypted, but anybody may be at its other end.
    Nothing,
    /// It is valid now, and trusted.
    Issuer(Trust),
    /// It also names the host.
    IssuerAndName(Trust),
}

#[derive(Debug)]
pub(crate) struct Verifier {
    pub(crate) verification: Verification,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    Ok(x509_parser::parse_x509_certificate(certificate).map_err(|_| CertificateError::BadEncoding)?.1)
}

/// Whether a certificate is that of a CA. One of version 1 cannot say so, and counts as one only in the truststore.
fn may_issue(certificate: &CertificateDer<'_>, is_trusted: bool) -> bool {
    parse(certificate).is_ok_and(|fields| {
        let may_sign =
            fields.key_usage().is_ok_and(|usage| usage.is_none_or(|one| one.value.key_cert_sign()));
        fields.is_ca() && may_sign || is_trusted && fields.version() == X509Version::V1
    })
}

/// The bits of an RSA key that is too short to be verified.
#[derive(Debug)]
pub(crate) struct ShortKey(pub(crate) usize);

impl std::fmt::Display for ShortKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "an RSA key of {} bits", self.0)
    }
}

impl std::error::Error for ShortKey {}

/// webpki reports the signature of a short RSA key as wrong. This names that cause if one of the `signers` has such a key.
fn with_short_key<'a>(error: Error, mut signers: impl Iterator<Item = X509Certificate<'a>>) -> Error {
    if error != CertificateError::BadSignature.into() {
        return error;
    }
    let short = signers.find_map(|signer| match signer.public_key().parsed() {
        Ok(PublicKey::RSA(key)) if key.key_size() < 2048 => Some(ShortKey(key.key_size())),
        _ => None,
    });
    short.map_or(error, |short| CertificateError::Other(OtherError(Arc::new(short))).into())
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (Verification::Issuer(trust) | Verification::IssuerAndName(trust)) = &self.verification else {
            return Ok(ServerCertVerified::assertion());
        };
        let (fields, restated) = (parse(certificate)?, Restated::new(certificate)?);
        if trust.certificates.contains(certificate) {
            let (validity, now) = (fields.validity(), now.as_secs().cast_signed());
            if now > validity.not_after.timestamp() {
                return Err(CertificateError::Expired.into());
            } else if now < validity.not_before.timestamp() {
                return Err(CertificateError::NotValidYet.into());
            }
        } else {
            let sent: Vec<_> = intermediates.iter().filter(|one| may_issue(one, false)).cloned().collect();
            restated.verify(&trust.issuers, &sent, now, self.algorithms.all).map_err(|error| {
                let chain: Vec<_> = sent.iter().filter_map(|one| parse(one).ok()).chain([fields]).collect();
                let known = sent.iter().chain(&trust.certificates).filter_map(|one| parse(one).ok());
                with_short_key(error, known.filter(|ca| chain.iter().any(|one| one.issuer() == ca.subject())))
            })?;
        }
        if matches!(self.verification, Verification::IssuerAndName(_)) {
            verify_server_name(&ParsedCertificate::try_from(&restated.certificate)?, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, &Restated::new(certificate)?.certificate, signature, &self.algorithms)
            .map_err(|error| with_short_key(error, parse(certificate).into_iter()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // The key alone is enough, also where webpki would not parse the certificate.
        let key = parse(certificate)?.tbs_certificate.subject_pki.raw.into();
        verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
            .map_err(|error| with_short_key(error, parse(certificate).into_iter()))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
