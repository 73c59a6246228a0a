//! Private keys that are encrypted with a password: PKCS8 with PBES2, PBES1 or the schemes of PKCS12, and OpenSSL's traditional PEM.

use aes::{Aes128, Aes192, Aes256};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt as _, InnerIvInit as _, KeyInit};
use des::{Des, TdesEde2, TdesEde3};
use md5::Md5;
use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::der::Decode as _;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use pkcs12::pbe_params::{EncryptedPrivateKeyInfo, Pkcs12PbeParams};
use rc2::Rc2;
use sha1::{Digest, Sha1};

use super::{ITERATIONS_MAX, Unopened};
use crate::algorithm;

/// It takes the key, the IV and the data.
type Decrypt = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;

/// A block cipher in CBC mode.
#[derive(Clone, Copy)]
struct Cipher {
    key_bytes: usize,
    decrypt: Decrypt,
}

fn cipher<C: BlockCipherDecrypt + KeyInit>(key_bytes: usize) -> Cipher {
    let decrypt = |key: &[u8], iv: &[u8], data: &[u8]| {
        let mode = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, iv).ok()?;
        mode.decrypt_padded_vec::<Pkcs7>(data).ok()
    };
    Cipher { key_bytes, decrypt }
}

/// How a key and an IV of eight bytes come from a password.
enum Derivation {
    /// RFC 7292, appendix B.
    Pkcs12,
    /// PBKDF1 of RFC 8018.
    Pkcs5(fn(Vec<u8>, i32) -> Vec<u8>),
}

fn repeated<D: Digest>(input: Vec<u8>, times: i32) -> Vec<u8> {
    (0..times).fold(input, |before, _| D::digest(before).to_vec())
}

fn unsupported(name: &str) -> Unopened {
    Unopened::Content(format!(
        "its encryption ({name}) is not supported. Convert it with `openssl pkcs8 -topk8 -v2 aes256 -provider default -provider \
         legacy -in FILE -out key.pem`"
    ))
}

/// Decrypts a key in PKCS8. The result is `None` if the bytes are no encrypted key.
pub(super) fn pkcs8(der: &[u8], password: Option<&str>) -> Result<Option<Vec<u8>>, Unopened> {
    let Ok(encrypted) = EncryptedPrivateKeyInfo::from_der(der) else { return Ok(None) };
    let (scheme, password) = (encrypted.encryption_algorithm, password.ok_or(Unopened::Password)?);
    let (derivation, cipher) = match scheme.oid.to_string().as_str() {
        "1.2.840.113549.1.5.13" => {
            let known = EncryptedPrivateKeyInfoRef::try_from(der);
            let known = known.map_err(|_| unsupported("PBES2 with a cipher other than AES or 3DES"))?;
            return Ok(Some(known.decrypt(password).map_err(|_| Unopened::Password)?.as_bytes().to_vec()));
        }
        "1.2.840.113549.1.5.3" => (Derivation::Pkcs5(repeated::<Md5>), cipher::<Des>(8)),
        "1.2.840.113549.1.5.6" => (Derivation::Pkcs5(repeated::<Md5>), cipher::<Rc2>(8)),
        "1.2.840.113549.1.5.10" => (Derivation::Pkcs5(repeated::<Sha1>), cipher::<Des>(8)),
        "1.2.840.113549.1.5.11" => (Derivation::Pkcs5(repeated::<Sha1>), cipher::<Rc2>(8)),
        "1.2.840.113549.1.12.1.3" => (Derivation::Pkcs12, cipher::<TdesEde3>(24)),
        "1.2.840.113549.1.12.1.4" => (Derivation::Pkcs12, cipher::<TdesEde2>(16)),
        "1.2.840.113549.1.12.1.5" => (Derivation::Pkcs12, cipher::<Rc2>(16)),
        "1.2.840.113549.1.12.1.6" => (Derivation::Pkcs12, cipher::<Rc2>(5)),
        _ => return Err(unsupported(&algorithm::name(scheme.oid))),
    };
    let parameters = scheme.parameters.and_then(|parameters| parameters.decode_as::<Pkcs12PbeParams>().ok());
    let parameters = parameters.filter(|parameters| (1..=ITERATIONS_MAX).contains(&parameters.iterations));
    let Pkcs12PbeParams { salt, iterations } = parameters.ok_or_else(|| {
        unsupported(&format!("with invalid parameters, or more than {ITERATIONS_MAX} iterations"))
    })?;
    let (key, iv) = match derivation {
        Derivation::Pkcs12 => {
            let derive = |purpose, bytes| {
                derive_key_utf8::<Sha1>(password, salt.as_bytes(), purpose, iterations, bytes)
                    .map_err(|_| Unopened::Password)
            };
            (derive(Pkcs12KeyType::EncryptionKey, cipher.key_bytes)?, derive(Pkcs12KeyType::Iv, 8)?)
        }
        Derivation::Pkcs5(hash) => {
            let both = hash([password.as_bytes(), salt.as_bytes()].concat(), iterations);
            (both[..8].to_vec(), both[8..16].to_vec())
        }
    };
    (cipher.decrypt)(&key, &iv, encrypted.encrypted_data.as_bytes()).map(Some).ok_or(Unopened::Password)
}

/// Decrypts a PEM block whose header `DEK-Info` is `CIPHER,IV`.
pub(super) fn traditional(header: &str, data: &[u8], password: Option<&str>) -> Result<Vec<u8>, Unopened> {
    let (name, iv) = header.split_once(',').unwrap_or((header, ""));
    let cipher = match name.trim() {
        "AES-128-CBC" => cipher::<Aes128>(16),
        "AES-192-CBC" => cipher::<Aes192>(24),
        "AES-256-CBC" => cipher::<Aes256>(32),
        "DES-EDE3-CBC" => cipher::<TdesEde3>(24),
        "DES-CBC" => cipher::<Des>(8),
        _ => return Err(unsupported("a cipher other than AES, 3DES or DES in CBC mode")),
    };
    let iv = hex::decode(iv.trim()).ok().filter(|iv| iv.len() >= 8);
    let iv = iv.ok_or_else(|| Unopened::Content("its header DEK-Info is corrupt".to_owned()))?;
    let (password, mut key) = (password.ok_or(Unopened::Password)?, Vec::new());
    while key.len() < cipher.key_bytes {
        let last = &key[key.len().saturating_sub(Md5::output_size())..];
        key.extend(Md5::digest([last, password.as_bytes(), &iv[..8]].concat()));
    }
    (cipher.decrypt)(&key[..cipher.key_bytes], &iv, data).ok_or(Unopened::Password)
}
