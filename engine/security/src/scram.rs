//! The keys of SCRAM (RFC 5802 and 7677), and its client's side. As in Kafka, a password is its UTF-8 bytes, without SASLprep.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// Fewer would make a password easier to guess, and more would let a server stall the client. Kafka allows 16 384.
const ITERATIONS: RangeInclusive<u32> = ITERATIONS_MIN.get()..=131_072;
pub(crate) const ITERATIONS_MIN: NonZeroU32 = NonZeroU32::new(4096).expect("it is not zero");
/// No channel binding, and no other identity.
const HEADER: &str = "n,,";

#[derive(Clone, Copy)]
pub(crate) enum Hash {
    Sha256,
    Sha512,
}

impl Hash {
    pub(crate) fn mechanism(self) -> &'static str {
        match self {
            Hash::Sha256 => "SCRAM-SHA-256",
            Hash::Sha512 => "SCRAM-SHA-512",
        }
    }

    fn algorithms(self) -> (hmac::Algorithm, pbkdf2::Algorithm) {
        match self {
            Hash::Sha256 => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            Hash::Sha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        }
    }

    pub(crate) fn digest(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.algorithms().0.digest_algorithm(), bytes).as_ref().to_vec()
    }

    pub(crate) fn sign(self, key: &[u8], message: &str) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.algorithms().0, key), message.as_bytes()).as_ref().to_vec()
    }

    /// The client key and the server key of a password.
    pub(crate) fn keys(self, password: &str, salt: &[u8], iterations: NonZeroU32) -> (Vec<u8>, Vec<u8>) {
        let (mac, derivation) = self.algorithms();
        let mut salted = vec![0; mac.digest_algorithm().output_len()];
        pbkdf2::derive(derivation, iterations, salt, password.as_bytes(), &mut salted);
        (self.sign(&salted, "Client Key"), self.sign(&salted, "Server Key"))
    }
}

pub(crate) fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(a, b)| a ^ b).collect()
}

/// The client's first message.
pub(crate) struct First {
    nonce: String,
    bare: String,
}

/// What the server must have signed.
pub(crate) struct Expected {
    key: hmac::Key,
    exchange: String,
}

impl First {
    pub(crate) fn new(user: &str, is_delegation_token: bool) -> First {
        First::with_nonce(user, STANDARD.encode(crate::random::<24>()), is_delegation_token)
    }

    fn with_nonce(user: &str, nonce: String, is_delegation_token: bool) -> First {
        let user = user.replace('=', "=3D").replace(',', "=2C");
        let extension = if is_delegation_token { ",tokenauth=true" } else { "" };
        First { bare: format!("n={user},r={nonce}{extension}"), nonce }
    }

    pub(crate) fn message(&self) -> String {
        format!("{HEADER}{}", self.bare)
    }

    /// The client's last message, for the server's first.
    pub(crate) fn prove(
        &self,
        hash: Hash,
        password: &str,
        challenge: &[u8],
    ) -> Result<(String, Expected), String> {
        let (text, nonce, salt, iterations) = fields(challenge).ok_or("its SCRAM challenge is malformed")?;
        if !nonce.strip_prefix(&self.nonce).is_some_and(|own| !own.is_empty()) {
            return Err("its SCRAM challenge is for another login".to_owned());
        }
        if !ITERATIONS.contains(&iterations.get()) {
            return Err(format!(
                "it asks for {iterations} SCRAM iterations, and {ITERATIONS:?} are accepted"
            ));
        }
        let (client_key, server_key) = hash.keys(password, &salt, iterations);
        let unproven = format!("c={},r={nonce}", STANDARD.encode(HEADER));
        let exchange = format!("{},{text},{unproven}", self.bare);
        let proof = xor(&client_key, &hash.sign(&hash.digest(&client_key), &exchange));
        let key = hmac::Key::new(hash.algorithms().0, &server_key);
        Ok((format!("{unproven},p={}", STANDARD.encode(proof)), Expected { key, exchange }))
    }
}

fn fields(challenge: &[u8]) -> Option<(&str, &str, Vec<u8>, NonZeroU32)> {
    let text = str::from_utf8(challenge).ok()?;
    let mut fields = text.split(',');
    let mut field = |name: &str| fields.next()?.strip_prefix(name);
    Some((text, field("r=")?, STANDARD.decode(field("s=")?).ok()?, field("i=")?.parse().ok()?))
}

impl Expected {
    /// Checks that the server knows the password, too.
    pub(crate) fn verify(&self, last: &[u8]) -> Result<(), String> {
        let signature = last.split(|byte| *byte == b',').next().and_then(|first| first.strip_prefix(b"v="));
        signature
            .and_then(|signature| STANDARD.decode(signature).ok())
            .and_then(|signature| hmac::verify(&self.key, self.exchange.as_bytes(), &signature).ok())
            .ok_or_else(|| "it has not proven that it knows the password".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHALLENGE: &str =
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";

    fn prove(challenge: &str) -> Result<(String, Expected), String> {
        First::with_nonce("user", "rOprNGfwEbeRWgbNEkqO".to_owned(), false).prove(
            Hash::Sha256,
            "pencil",
            challenge.as_bytes(),
        )
    }

    #[test]
    fn the_example_of_rfc_7677() {
        let (last, expected) = prove(CHALLENGE).unwrap();
        assert!(last.ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="), "{last}");
        assert_eq!(expected.verify(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="), Ok(()));
        for wrong in ["v=7rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", "v=", "", "e=invalid-proof"] {
            assert!(expected.verify(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_challenge_that_weakens_or_replays_a_login_gets_no_proof() {
        for (from, to) in
            [("i=4096", "i=1"), ("i=4096", "i=4000000000"), ("r=r", "r=x"), ("r=", "m=x,r="), (",s=", ",s=!")]
        {
            assert!(prove(&CHALLENGE.replacen(from, to, 1)).is_err(), "{to}");
        }
    }

    #[test]
    fn every_login_has_its_own_nonce_and_an_escaped_name() {
        let [one, other] = [(); 2].map(|()| First::new("a=b,c", false).message());
        assert!(one.starts_with("n,,n=a=3Db=2Cc,r=") && one != other, "{one}");
    }
}
