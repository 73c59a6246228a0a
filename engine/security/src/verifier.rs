//! Decides whether a server's certificate is accepted.
//!
//! Beyond webpki's rules, it accepts two things that Java and OpenSSL accept and that clusters rely on: a certificate that is itself
//! in the truststore, and a host name in the common name of a certificate without DNS names.

use std::path::Path;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use x509_parser::prelude::{GeneralName, X509Certificate};

/// The certificates that a client trusts.
#[derive(Debug)]
pub struct Trust {
    pub(crate) roots: RootCertStore,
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
            Ok(Trust { roots, certificates })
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

fn is_named_by_subject(certificate: &X509Certificate<'_>, host: &ServerName<'_>) -> bool {
    let (ServerName::DnsName(host), Ok(others)) = (host, certificate.subject_alternative_name()) else {
        return false;
    };
    let mut others = others.iter().flat_map(|extension| &extension.value.general_names);
    let common = certificate.subject().iter_common_name().last().and_then(|name| name.as_str().ok());
    let matches = |common: &str| match common.strip_prefix("*.") {
        Some(domain) => {
            domain.contains('.')
                && host.as_ref().split_once('.').is_some_and(|(_, own)| own.eq_ignore_ascii_case(domain))
        }
        None => common.eq_ignore_ascii_case(host.as_ref()),
    };
    !others.any(|name| matches!(name, GeneralName::DNSName(_))) && common.is_some_and(matches)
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
        let (fields, parsed) = (parse(certificate)?, ParsedCertificate::try_from(certificate));
        if trust.certificates.contains(certificate) {
            let (validity, now) = (fields.validity(), now.as_secs().cast_signed());
            if now > validity.not_after.timestamp() {
                return Err(CertificateError::Expired.into());
            } else if now < validity.not_before.timestamp() {
                return Err(CertificateError::NotValidYet.into());
            }
        } else {
            let parsed = parsed.as_ref().map_err(Clone::clone)?;
            verify_server_cert_signed_by_trust_anchor(
                parsed,
                &trust.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        if matches!(self.verification, Verification::IssuerAndName(_)) && !is_named_by_subject(&fields, host)
        {
            verify_server_name(&parsed?, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // By the key alone, because webpki parses no certificate of version 1.
        let key = parse(certificate)?.tbs_certificate.subject_pki.raw.into();
        verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
