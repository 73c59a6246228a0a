//! Decides whether a client's certificate is accepted.
//!
//! webpki lets any certificate of the truststore issue others. A client whose own certificate is there could then make one with the
//! name of a super user. As in Java, such a certificate admits only its holder.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};

use super::{Trust, may_issue};
use crate::tls::provider;

#[derive(Debug)]
pub(crate) struct ClientVerifier {
    is_required: bool,
    listed: Vec<CertificateDer<'static>>,
    /// It verifies the certificates that are themselves in the truststore, and the signatures of all handshakes.
    of_listed: Arc<dyn ClientCertVerifier>,
    /// It verifies all other certificates, if the truststore has a CA.
    of_issued: Option<Arc<dyn ClientCertVerifier>>,
}

impl ClientVerifier {
    pub(crate) fn new(trust: Trust, is_required: bool) -> Result<ClientVerifier, VerifierBuilderError> {
        let of = |roots: RootCertStore| {
            WebPkiClientVerifier::builder_with_provider(roots.into(), provider()).build()
        };
        Ok(ClientVerifier {
            is_required,
            listed: trust.certificates,
            of_listed: of(trust.roots)?,
            of_issued: (!trust.issuers.is_empty()).then(|| of(trust.issuers)).transpose()?,
        })
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.of_listed.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verifier =
            if self.listed.contains(certificate) { Some(&self.of_listed) } else { self.of_issued.as_ref() };
        let sent: Vec<_> = intermediates.iter().filter(|one| may_issue(one, false)).cloned().collect();
        verifier.ok_or(CertificateError::UnknownIssuer)?.verify_client_cert(certificate, &sent, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.of_listed.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.of_listed.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.of_listed.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

    use super::*;

    fn parameters(name: &str, is_ca: IsCa) -> CertificateParams {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.is_ca = is_ca;
        parameters
    }

    #[test]
    fn a_client_in_the_truststore_is_admitted_but_cannot_issue_certificates() {
        let key = || KeyPair::generate().unwrap();
        let signed = |name, is_ca| CertifiedIssuer::self_signed(parameters(name, is_ca), key()).unwrap();
        let (ann, ca) = (signed("ann", IsCa::NoCa), signed("ca", IsCa::Ca(BasicConstraints::Unconstrained)));
        let [forged, issued] =
            [&ann, &ca].map(|by| parameters("admin", IsCa::NoCa).signed_by(&key(), by).unwrap());
        for (truststore, has_ca) in
            [(vec![ann.der().clone()], false), (vec![ann.der().clone(), ca.der().clone()], true)]
        {
            let verifier = ClientVerifier::new(Trust::new(truststore).unwrap(), true).unwrap();
            let admits = |certificate| {
                verifier.verify_client_cert(certificate, &[ann.der().clone()], UnixTime::now()).is_ok()
            };
            assert_eq!([ann.der(), forged.der(), issued.der()].map(admits), [true, false, has_ca]);
        }
    }
}
