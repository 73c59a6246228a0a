//! Certificates and private keys in PEM, DER or PKCS12. The content tells the format, as it does for Java's type `JKS`.

use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use p12_keystore::{KeyStore, Pkcs12Archive, Pkcs12ImportPolicy};
use pkcs8::EncryptedPrivateKeyInfoRef;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

/// The largest file of certificates, keys or a token. A system's bundle of roots has a tenth of it.
pub const FILE_BYTES_MAX: u64 = 4 << 20;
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

impl Password<'_> {
    fn problem(self) -> String {
        match self.value {
            Some(_) => format!("`{}` does not open it", self.name),
            None => format!("it is encrypted; set `{}`", self.name),
        }
    }
}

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
    pub(crate) fn is_pkcs12(&self) -> bool {
        let [0x30, length, rest @ ..] = &self.bytes[..] else { return false };
        let skipped = if *length < 0x80 { 0 } else { usize::from(length & 0x7f) };
        rest.get(skipped..).is_some_and(|content| content.starts_with(&[2, 1, 3]))
    }

    /// Its PEM blocks; none if it is binary.
    fn blocks(&self) -> Result<Vec<pem::Pem>, String> {
        if [[0xfe, 0xed, 0xfe, 0xed], [0xce; 4]].iter().any(|magic| self.bytes.starts_with(magic)) {
            return Err(self.problem(
                "it is a JKS or JCEKS store. Convert it with `keytool -importkeystore -srckeystore FILE -destkeystore \
                 store.p12 -deststoretype PKCS12`",
            ));
        }
        pem::parse_many(&self.bytes).map_err(|_| self.problem("a PEM block in it is damaged"))
    }

    fn unopened(&self, error: &p12_keystore::error::Error, password: Password<'_>) -> String {
        use p12_keystore::error::Error::{MacError, Pkcs5Error, UnpadError};
        match error {
            MacError(_) | Pkcs5Error(_) | UnpadError => self.problem(password.problem()),
            other => self.problem(format_args!("cannot read it as PKCS12: {other}")),
        }
    }

    /// All its certificates.
    ///
    /// # Errors
    /// It has none, or cannot be read.
    pub fn certificates(&self, password: Password<'_>) -> Result<Vec<CertificateDer<'static>>, String> {
        let certificates: Vec<Vec<u8>> = if self.is_pkcs12() {
            let archive = Pkcs12Archive::from_pkcs12(&self.bytes, password.value.unwrap_or_default());
            let archive = archive.map_err(|error| self.unopened(&error, password))?;
            archive.certs.iter().map(|bag| bag.cert.as_der().to_vec()).collect()
        } else if x509_parser::parse_x509_certificate(&self.bytes).is_ok() {
            vec![self.bytes.clone()]
        } else {
            let blocks = self.blocks()?.into_iter().filter(|block| block.tag() == "CERTIFICATE");
            blocks.map(pem::Pem::into_contents).collect()
        };
        if certificates.is_empty() {
            return Err(self.problem("it has no certificate in PEM, DER or PKCS12"));
        }
        Ok(certificates.into_iter().map(CertificateDer::from).collect())
    }

    fn key(&self, password: Password<'_>) -> Result<PrivateKeyDer<'static>, String> {
        const CONVERT: &str = "its encryption is not supported. Convert it with `openssl pkcs8 -topk8 -v2 aes256 -in FILE -out key.pem`";
        let block = self.blocks()?.into_iter().find(|block| block.tag().ends_with("PRIVATE KEY"));
        if block.as_ref().is_some_and(|block| block.headers().get("DEK-Info").is_some()) {
            return Err(self.problem(CONVERT));
        }
        let is_encrypted = block.as_ref().is_some_and(|block| block.tag().starts_with("ENCRYPTED"));
        let mut der = block.map_or_else(|| self.bytes.clone(), pem::Pem::into_contents);
        match EncryptedPrivateKeyInfoRef::try_from(&der[..]) {
            Ok(encrypted) => {
                let plain = password.value.and_then(|password| encrypted.decrypt(password).ok());
                der = plain.ok_or_else(|| self.problem(password.problem()))?.as_bytes().to_vec();
            }
            Err(_) if is_encrypted => return Err(self.problem(CONVERT)),
            Err(_) => {}
        }
        PrivateKeyDer::try_from(der).map_err(|_| self.problem("it has no private key in PEM, DER or PKCS12"))
    }
}

/// A private key with its chain of certificates.
pub struct Identity(pub(crate) CertifiedKey);

impl Identity {
    /// Reads a key. Its certificates are in `chain`, or else beside it.
    ///
    /// # Errors
    /// One of them cannot be read, or they do not belong together.
    pub fn new(key: &Source, chain: Option<&Source>, password: Password<'_>) -> Result<Identity, String> {
        let (private, certificates) = if key.is_pkcs12() {
            let store = KeyStore::from_pkcs12(
                &key.bytes,
                password.value.unwrap_or_default(),
                Pkcs12ImportPolicy::Strict,
            );
            let store = store.map_err(|error| key.unopened(&error, password))?;
            let (_, entry) = store
                .private_key_chain()
                .ok_or_else(|| key.problem("it has no private key with a certificate"))?;
            let certificates = entry.certs().iter().map(|one| one.as_der().to_vec().into()).collect();
            (PrivateKeyDer::Pkcs8(entry.key().as_der().to_vec().into()), certificates)
        } else {
            (key.key(password)?, chain.unwrap_or(key).certificates(password)?)
        };
        let signer = rustls::crypto::aws_lc_rs::sign::any_supported_type(&private).map_err(|_| {
            key.problem(
                "its kind of key is not supported; use RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519",
            )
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
