//! A certificate authority for a cluster on one machine. Its key is never stored, so it issues nothing later.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair,
    KeyUsagePurpose,
};

/// Issues certificates with P-256 keys. They do not expire.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// A new one, with a new key.
    ///
    /// # Errors
    /// No key can be generated.
    pub fn new(name: &str) -> Result<Authority, rcgen::Error> {
        let mut parameters = parameters(name, &[])?;
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        CertifiedIssuer::self_signed(parameters, KeyPair::generate()?).map(Authority)
    }

    /// Its own certificate, in PEM.
    #[must_use]
    pub fn certificate(&self) -> String {
        self.0.pem()
    }

    /// A new key and its certificate for `CN=name` and these hosts, in PEM.
    ///
    /// # Errors
    /// No key can be generated, or a host is not valid.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> Result<String, rcgen::Error> {
        let (mut parameters, key) = (parameters(name, hosts)?, KeyPair::generate()?);
        // Python's default verification requires it.
        parameters.use_authority_key_identifier_extension = true;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        Ok(key.serialize_pem() + &parameters.signed_by(&key, &self.0)?.pem())
    }
}

fn parameters(name: &str, hosts: &[&str]) -> Result<CertificateParams, rcgen::Error> {
    let mut parameters =
        CertificateParams::new(hosts.iter().map(|host| (*host).to_owned()).collect::<Vec<_>>())?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    Ok(parameters)
}
