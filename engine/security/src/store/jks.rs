//! Java's JKS stores, and the certificates of its JCEKS stores.
//!
//! No library fits: `jks` encodes passwords beyond ASCII wrongly and allocates whatever length a file claims, and `minijks` has no keys.

use pkcs8::ObjectIdentifier;
use pkcs8::der::Decode as _;
use pkcs12::pbe_params::EncryptedPrivateKeyInfo;
use sha1::{Digest as _, Sha1};

use super::Unopened;

const JKS: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
const JCEKS: [u8; 4] = [0xce; 4];
const DIGEST_BYTES: usize = 20;
/// Java puts these words between the password and the content in the digest of a store.
const DIGEST_WORDS: &[u8] = b"Mighty Aphrodite";
/// The encryption of a key in JKS.
const KEY_PROTECTOR: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.42.2.17.1.1");
const CONVERT: &str = "Convert it with `keytool -importkeystore -srckeystore FILE -destkeystore store.p12 -deststoretype PKCS12`";

/// A trusted certificate, or an encrypted key with its chain.
pub(super) struct Entry<'a> {
    pub(super) key: Option<&'a [u8]>,
    pub(super) chain: Vec<&'a [u8]>,
}

pub(super) fn is_store(bytes: &[u8]) -> bool {
    bytes.starts_with(&JKS) || bytes.starts_with(&JCEKS)
}

/// The entries of a store. Its password only protects it against changes, so Java reads it without one too.
pub(super) fn entries<'a>(bytes: &'a [u8], password: Option<&str>) -> Result<Vec<Entry<'a>>, Unopened> {
    let mut reader = Reader(bytes);
    reader.take(JKS.len())?;
    let has_types = match reader.number(4)? {
        1 => false,
        2 => true,
        _ => return Err(damaged()),
    };
    let entries = (0..reader.number(4)?).map(|_| reader.entry(has_types)).collect::<Result<_, _>>()?;
    let content = &bytes[..bytes.len() - reader.0.len()];
    let stored = reader.take(DIGEST_BYTES)?;
    match password {
        Some(password) if digest(password, &[DIGEST_WORDS, content].concat()) != stored => {
            Err(Unopened::Password)
        }
        _ => Ok(entries),
    }
}

/// Decrypts the key of an entry to PKCS8. It is stored as a salt, the key masked with a chain of digests, and the key's digest.
pub(super) fn key(encrypted: &[u8], password: Option<&str>) -> Result<Vec<u8>, Unopened> {
    let encrypted = EncryptedPrivateKeyInfo::from_der(encrypted).map_err(|_| damaged())?;
    if encrypted.encryption_algorithm.oid != KEY_PROTECTOR {
        return Err(Unopened::Content(format!("the keys of a JCEKS store cannot be read. {CONVERT}")));
    }
    let password = password.ok_or(Unopened::Password)?;
    let (salt, rest) = encrypted.encrypted_data.as_bytes().split_first_chunk().ok_or_else(damaged)?;
    let (masked, stored) = rest.split_last_chunk().ok_or_else(damaged)?;
    let masks = std::iter::successors(Some(*salt), |before| Some(digest(password, before))).skip(1);
    let key: Vec<u8> = masked.iter().zip(masks.flatten()).map(|(byte, mask)| byte ^ mask).collect();
    if digest(password, &key) == *stored { Ok(key) } else { Err(Unopened::Password) }
}

fn digest(password: &str, content: &[u8]) -> [u8; DIGEST_BYTES] {
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    Sha1::new().chain_update(password).chain_update(content).finalize().into()
}

fn damaged() -> Unopened {
    Unopened::Content("it begins as a JKS store, but it is corrupt or incomplete; copy it again".to_owned())
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], Unopened> {
        self.0.split_off(..count).ok_or_else(damaged)
    }

    fn number(&mut self, width: usize) -> Result<usize, Unopened> {
        Ok(self.take(width)?.iter().fold(0, |number, byte| (number << 8) | usize::from(*byte)))
    }

    /// Bytes that follow their length, which takes `width` bytes.
    fn counted(&mut self, width: usize) -> Result<&'a [u8], Unopened> {
        let count = self.number(width)?;
        self.take(count)
    }

    fn entry(&mut self, has_types: bool) -> Result<Entry<'a>, Unopened> {
        let (kind, _alias, _created) = (self.number(4)?, self.counted(2)?, self.take(8)?);
        let (key, certificates) = match kind {
            1 => (Some(self.counted(4)?), self.number(4)?),
            2 => (None, 1),
            3 => return Err(Unopened::Content(format!("it has a secret key of JCEKS. {CONVERT}"))),
            _ => return Err(damaged()),
        };
        let certificate = |_| {
            let _type = has_types.then(|| self.counted(2)).transpose()?;
            self.counted(4)
        };
        Ok(Entry { key, chain: (0..certificates).map(certificate).collect::<Result<_, _>>()? })
    }
}
