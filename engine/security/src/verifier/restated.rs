//! A server's certificate in the form that webpki requires.
//!
//! webpki reads only version 3, and knows a host only by its subjectAltName. Java and OpenSSL also read version 1, and take the
//! common name if there is no DNS name. Such a certificate is restated in version 3 with that name as a DNS name, so that every
//! rule of webpki applies to it, including the name constraints of its CAs. Its signature is verified over the original bytes.

use pkcs8::ObjectIdentifier;
use pkcs8::der::{self, Any, Decode as _, Encode as _, Tag, TagNumber, Tagged as _};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, DnsName, InvalidSignature, SignatureVerificationAlgorithm, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};
use x509_parser::prelude::{GeneralName, X509Certificate, X509Version};

const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
const DNS_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };
const ALTERNATIVE_NAMES: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.17");

#[derive(Debug)]
pub(super) struct Restated {
    pub(super) certificate: CertificateDer<'static>,
    /// The part of `certificate` that a signature would cover.
    body: Vec<u8>,
    /// The part of the original that its issuer has signed.
    signed: Vec<u8>,
}

impl Restated {
    pub(super) fn new(original: &CertificateDer<'_>) -> Result<Restated, Error> {
        let fields = super::parse(original)?;
        let signed = fields.tbs_certificate.as_ref().to_vec();
        let (is_version_1, host) = (fields.version() == X509Version::V1, host_of_subject(&fields));
        if !is_version_1 && host.is_none() {
            return Ok(Restated { certificate: original.clone().into_owned(), body: signed.clone(), signed });
        }
        let restate = || -> der::Result<Restated> {
            let mut body = Vec::<Any>::from_der(&signed)?;
            if is_version_1 {
                if body.iter().any(|field| field.tag() == EXTENSIONS) {
                    return Err(EXTENSIONS.unexpected_error(None).into());
                }
                body.retain(|field| field.tag() != VERSION);
                body.insert(0, Any::new(VERSION, 2_u8.to_der()?)?);
            }
            if let Some(host) = host {
                add_name(&mut body, host)?;
            }
            let mut parts = Vec::<Any>::from_der(original)?;
            parts[0] = Any::encode_from(&body)?;
            Ok(Restated { certificate: parts.to_der()?.into(), body: body.to_der()?, signed })
        };
        Ok(restate().map_err(|_| CertificateError::BadEncoding)?)
    }

    /// Checks that a valid chain leads from it to one of the roots.
    pub(super) fn verify(
        &self,
        roots: &RootCertStore,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: &[&'static dyn SignatureVerificationAlgorithm],
    ) -> Result<(), Error> {
        let algorithms: Vec<_> = algorithms.iter().map(|algorithm| OverOriginal(*algorithm, self)).collect();
        let algorithms: Vec<_> = algorithms.iter().map(|algorithm| algorithm as _).collect();
        let parsed = ParsedCertificate::try_from(&self.certificate)?;
        verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, &algorithms)
    }
}

/// The common name, if it is a host name and the certificate has no DNS name.
fn host_of_subject<'a>(certificate: &'a X509Certificate<'_>) -> Option<&'a str> {
    let others = certificate.subject_alternative_name().ok()?;
    let mut others = others.iter().flat_map(|extension| &extension.value.general_names);
    let common = certificate.subject().iter_common_name().last()?.as_str().ok()?;
    let is_host = DnsName::try_from(common.strip_prefix("*.").unwrap_or(common)).is_ok();
    (is_host && !others.any(|name| matches!(name, GeneralName::DNSName(_)))).then_some(common)
}

/// Adds a DNS name to the subjectAltName among the fields of a certificate.
fn add_name(body: &mut Vec<Any>, host: &str) -> der::Result<()> {
    let extensions = body.pop_if(|field| field.tag() == EXTENSIONS);
    let mut extensions = extensions.map_or(Ok(Vec::new()), |all| Vec::<Vec<Any>>::from_der(all.value()))?;
    let (id, mut names) = (Any::encode_from(&ALTERNATIVE_NAMES)?, Vec::new());
    for extension in extensions.extract_if(.., |extension| extension.first() == Some(&id)) {
        names.extend(Vec::<Any>::from_der(extension.last().map_or(&[], Any::value))?);
    }
    names.push(Any::new(DNS_NAME, host.as_bytes())?);
    extensions.push(vec![id, Any::new(Tag::OctetString, names.to_der()?)?]);
    body.push(Any::new(EXTENSIONS, extensions.to_der()?)?);
    Ok(())
}

/// An algorithm that verifies the signature of a restated certificate over the original, and any other signature as usual.
#[derive(Debug)]
struct OverOriginal<'a>(&'static dyn SignatureVerificationAlgorithm, &'a Restated);

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let OverOriginal(algorithm, Restated { body, signed, .. }) = self;
        algorithm.verify_signature(key, if message == body { signed } else { message }, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.0.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0.signature_alg_id()
    }
}
