//! Certificates and private keys in PEM, DER, PKCS12 or JKS. The content tells the format, as it does for Java's type `JKS`.

mod encrypted;
mod jks;
#[cfg(test)]
mod tests;

use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use p12_keystore::{KeyStore, Pkcs12Archive, Pkcs12ImportPolicy};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use crate::algorithm;

/// The largest file of certificates, keys or a token. A system's bundle of roots has a tenth of it.
pub const FILE_BYTES_MAX: u64 = 4 << 20;
/// The most iterations with which a key is derived from a password by a scheme older than PBES2.
pub const ITERATIONS_MAX: i32 = 1_000_000;
const NO_ENTRY: &str = "it has no private key with a certificate";
const PEM_BEGIN: &str = "-----BEGIN";

/// The content of a setting, or of the file that it names.
pub struct Source {
    /// How errors begin.
    origin: String,
    bytes: Vec<u8>,
}

/// A password, and the setting that gives it.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "they are the setting's")]
pub struct Password<'a> {
    pub name: &'a str,
    pub value: Option<&'a str>,
}

/// Why a store or a key does not open.
enum Unopened {
    /// Its password is missing or wrong.
    Password,
    Content(String),
}

impl From<p12_keystore::error::Error> for Unopened {
    fn from(error: p12_keystore::error::Error) -> Unopened {
        use p12_keystore::error::Error::{MacError, Pkcs5Error, UnpadError};
        match error {
            MacError(_) | Pkcs5Error(_) | UnpadError => Unopened::Password,
            other => Unopened::Content(format!("cannot read it as PKCS12: {other}")),
        }
    }
}

type Chain = Vec<CertificateDer<'static>>;

impl Source {
    /// The value of the setting `name`.
    #[must_use]
    pub fn new(name: &str, bytes: &[u8]) -> Source {
        Source { origin: format!("`{name}`"), bytes: bytes.to_vec() }
    }

    /// The file that the setting `name` names.
    ///
    /// # Errors
    /// It cannot be read, or is too large.
    pub fn file(name: &str, path: &Path) -> Result<Source, String> {
        if path.to_string_lossy().contains(PEM_BEGIN) {
            return Err(format!("`{name}` must name a file, and not hold its content"));
        }
        let mut source = Source { origin: format!("`{name}` ({})", path.display()), bytes: Vec::new() };
        // A pipe could block for ever, and a token's file is read again for each login.
        if path.exists() && !path.is_file() {
            return Err(source.problem(format_args!("it is not a regular file")));
        }
        let read =
            File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut source.bytes));
        match read {
            Err(error) => Err(source.problem(format_args!("cannot read it: {error}"))),
            Ok(length) if length as u64 > FILE_BYTES_MAX => {
                Err(source.problem(format_args!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)))
            }
            Ok(_) => Ok(source),
        }
    }

    /// An error that names the setting and the file.
    pub fn problem(&self, problem: impl Display) -> String {
        format!("{}: {problem}", self.origin)
    }

    pub(crate) fn text(&self) -> Option<&str> {
        Some(str::from_utf8(&self.bytes).ok()?.trim_start_matches('\u{feff}').trim())
    }

    /// Whether it begins as PKCS12 does: a sequence with version 3.
    fn is_pkcs12(&self) -> bool {
        let [0x30, length, rest @ ..] = &self.bytes[..] else { return false };
        let skipped = if *length < 0x80 { 0 } else { usize::from(length & 0x7f) };
        rest.get(skipped..).is_some_and(|content| content.starts_with(&[2, 1, 3]))
    }

    /// Its PEM blocks; none if it is binary.
    fn blocks(&self) -> Result<Vec<pem::Pem>, String> {
        pem::parse_many(&self.bytes).map_err(|_| self.problem("a PEM block in it is damaged"))
    }

    fn unopened(&self, cause: impl Into<Unopened>, Password { name, value }: Password<'_>) -> String {
        match (cause.into(), value) {
            (Unopened::Password, Some(_)) => self.problem(format_args!("`{name}` does not open it")),
            (Unopened::Password, None) => self.problem(format_args!("it is encrypted; set `{name}`")),
            (Unopened::Content(problem), _) => self.problem(problem),
        }
    }

    /// All its certificates. Of a key's chain in JKS, only the first counts, as in Java's truststore.
    ///
    /// # Errors
    /// It has none, or cannot be read.
    pub fn certificates(&self, password: Password<'_>) -> Result<Vec<CertificateDer<'static>>, String> {
        let certificates: Vec<Vec<u8>> = if self.is_pkcs12() {
            let archive = Pkcs12Archive::from_pkcs12(&self.bytes, password.value.unwrap_or_default());
            let archive = archive.map_err(|error| self.unopened(error, password))?;
            archive.certs.iter().map(|bag| bag.cert.as_der().to_vec()).collect()
        } else if jks::is_store(&self.bytes) {
            let entries = jks::entries(&self.bytes, password.value);
            let entries = entries.map_err(|cause| self.unopened(cause, password))?;
            entries.iter().filter_map(|entry| Some(entry.chain.first()?.to_vec())).collect()
        } else if x509_parser::parse_x509_certificate(&self.bytes).is_ok() {
            vec![self.bytes.clone()]
        } else {
            let blocks = self.blocks()?.into_iter().filter(|block| block.tag() == "CERTIFICATE");
            blocks.map(pem::Pem::into_contents).collect()
        };
        if certificates.is_empty() {
            return Err(self.problem("it has no certificate in PEM, DER, PKCS12 or JKS"));
        }
        Ok(certificates.into_iter().map(CertificateDer::from).collect())
    }

    /// The key of a file in PEM or DER.
    fn key(&self, password: Password<'_>) -> Result<PrivateKeyDer<'static>, String> {
        let block = self.blocks()?.into_iter().find(|block| block.tag().ends_with("PRIVATE KEY"));
        let der = block.as_ref().map_or(&self.bytes[..], pem::Pem::contents);
        let decrypted = match block.as_ref().and_then(|block| block.headers().get("DEK-Info")) {
            Some(header) => encrypted::traditional(header, der, password.value).map(Some),
            None => encrypted::pkcs8(der, password.value),
        };
        match decrypted.map_err(|cause| self.unopened(cause, password))? {
            // A wrong password gives a valid padding once in 256 times.
            Some(der) => {
                PrivateKeyDer::try_from(der).map_err(|_| self.unopened(Unopened::Password, password))
            }
            None => PrivateKeyDer::try_from(der.to_vec())
                .map_err(|_| self.problem("it has no private key in PEM, DER, PKCS12 or JKS")),
        }
    }

    /// The first key of a PKCS12 store, with its chain.
    fn pkcs12_entry(&self, password: Password<'_>) -> Result<(Vec<u8>, Chain), String> {
        let store = KeyStore::from_pkcs12(
            &self.bytes,
            password.value.unwrap_or_default(),
            Pkcs12ImportPolicy::Strict,
        );
        let store = store.map_err(|error| self.unopened(error, password))?;
        let (_, entry) = store.private_key_chain().ok_or_else(|| self.problem(NO_ENTRY))?;
        Ok((
            entry.key().as_der().to_vec(),
            entry.certs().iter().map(|one| one.as_der().to_vec().into()).collect(),
        ))
    }

    /// The first key of a JKS store, with its chain. A key without a password of its own has that of the store.
    fn jks_entry(&self, of_store: Password<'_>, of_key: Password<'_>) -> Result<(Vec<u8>, Chain), String> {
        let entries =
            jks::entries(&self.bytes, of_store.value).map_err(|cause| self.unopened(cause, of_store))?;
        let entry = entries.iter().find_map(|entry| Some((entry.key?, &entry.chain)));
        let (key, chain) =
            entry.filter(|(_, chain)| !chain.is_empty()).ok_or_else(|| self.problem(NO_ENTRY))?;
        let password = of_key.value.or(of_store.value);
        let named = if password.is_some() { of_key } else { of_store };
        let key = jks::key(key, password).map_err(|cause| self.unopened(cause, named))?;
        Ok((key, chain.iter().map(|one| one.to_vec().into()).collect()))
    }
}

/// A private key with its chain of certificates.
pub struct Identity(pub(crate) CertifiedKey);

impl Identity {
    /// Reads a key. Its certificates are in `chain`, or else beside it. PKCS12 has only the password of the store, PEM and DER have
    /// only that of the key, and JKS has both.
    ///
    /// # Errors
    /// One of them cannot be read, or they do not belong together.
    pub fn new(
        key: &Source,
        chain: Option<&Source>,
        of_store: Password<'_>,
        of_key: Password<'_>,
    ) -> Result<Identity, String> {
        let of_entry = |(der, chain): (Vec<u8>, Chain)| (PrivateKeyDer::Pkcs8(der.into()), chain);
        let (private, certificates) = if key.is_pkcs12() {
            of_entry(key.pkcs12_entry(of_store)?)
        } else if jks::is_store(&key.bytes) {
            of_entry(key.jks_entry(of_store, of_key)?)
        } else {
            (key.key(of_key)?, chain.unwrap_or(key).certificates(of_key)?)
        };
        let signer = rustls::crypto::aws_lc_rs::sign::any_supported_type(&private).map_err(|_| {
            let kind = pkcs8::PrivateKeyInfoRef::try_from(private.secret_der()).ok().map(|key| key.algorithm);
            let kind =
                kind.map(|kind| format!(" ({})", algorithm::name(kind.parameters_oid().unwrap_or(kind.oid))));
            let kind = kind.unwrap_or_default();
            key.problem(format_args!(
                "the kind or size of its key{kind} is not supported; use {}",
                algorithm::KEYS
            ))
        })?;
        let identity = CertifiedKey::new(certificates, signer);
        match identity.keys_match() {
            Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) => {
                Err(key.problem("the key does not belong to the first certificate"))
            }
            // The server decides about a certificate that cannot be parsed here, such as one of version 1.
            _ => Ok(Identity(identity)),
        }
    }
}
