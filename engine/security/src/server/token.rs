//! Verifies a JSON Web Token (RFC 7519) against a key set in a file (RFC 7517).

use std::path::PathBuf;
use std::time::Duration;

use aws_lc_rs::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD_INDIFFERENT as BASE64;
use serde_json::Value;

use super::ListenerSettings;
use crate::client::file_of_url;
use crate::store::Source;

const KEY_SET: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// What a token must say, and who must have signed it.
pub(super) struct Tokens {
    keys: PathBuf,
    /// Empty only with `allow.unverified.audience`.
    audiences: Vec<String>,
    /// None only with `allow.unverified.issuer`.
    issuer: Option<String>,
    user_claim: String,
    skew_seconds: u32,
}

impl Tokens {
    pub(super) fn new(settings: &ListenerSettings<'_>) -> Result<Tokens, String> {
        settings.only_kafkas("sasl.oauthbearer.jwt.validator.class", Some("oauthbearer"))?;
        let get = |name: &str| {
            settings
                .of_mechanism("oauthbearer", name)
                .or(settings.get(name))
                .filter(|value| !value.is_empty())
        };
        let keys = get(KEY_SET).and_then(file_of_url).ok_or_else(|| {
            format!("OAUTHBEARER needs the issuer's keys in a file: set `{KEY_SET}` to file:///PATH")
        })?;
        let audiences = get("sasl.oauthbearer.expected.audience").into_iter().flat_map(|all| all.split(','));
        let tokens = Tokens {
            keys,
            audiences: audiences.map(str::trim).filter(|one| !one.is_empty()).map(str::to_owned).collect(),
            issuer: get("sasl.oauthbearer.expected.issuer").map(str::to_owned),
            user_claim: get("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").to_owned(),
            skew_seconds: settings.number("sasl.oauthbearer.clock.skew.seconds", 30)?,
        };
        for (claim, is_expected) in
            [("audience", !tokens.audiences.is_empty()), ("issuer", tokens.issuer.is_some())]
        {
            let opt_out = format!("sasl.oauthbearer.allow.unverified.{claim}");
            let takes_any = get(&opt_out).map_or(Ok(false), |value| value.to_lowercase().parse());
            if !takes_any.map_err(|_| format!("`{opt_out}` must be true or false"))? && !is_expected {
                return Err(format!(
                    "OAUTHBEARER needs `sasl.oauthbearer.expected.{claim}`, because the keys of `{KEY_SET}` may also sign \
                     tokens for other services. Set it, or accept any {claim} with {opt_out}=true"
                ));
            }
        }
        tokens.keys().map(|_| tokens)
    }

    /// They are read for each login, so that another program can replace them.
    fn keys(&self) -> Result<Vec<Value>, String> {
        let source = Source::file(KEY_SET, &self.keys)?;
        let set: Value = source.text().and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        set["keys"]
            .as_array()
            .cloned()
            .ok_or_else(|| source.problem("it must be JSON with a list named `keys`"))
    }

    /// The token's user, and for how long it stays valid. `now` is the time since 1970. No error has any part of the token.
    pub(super) fn verify(&self, token: &str, now: Duration) -> Result<(String, Duration), String> {
        let (signed, header, claims, signature) = parts(token).ok_or("the token is not a signed JWT")?;
        let is_meant = |key: &&Value| {
            let fits = |name: &str, wanted: &Value| key[name].is_null() || key[name] == *wanted;
            (header["kid"].is_null() || key["kid"] == header["kid"])
                && fits("alg", &header["alg"])
                && fits("use", &"sig".into())
        };
        let algorithm = header["alg"].as_str().filter(|_| header["crit"].is_null()).unwrap_or_default();
        let has_signed = |key| is_signed(key, algorithm, signed.as_bytes(), &signature) == Some(true);
        if !self.keys()?.iter().filter(is_meant).any(has_signed) {
            return Err("no key of the key set has signed the token".to_owned());
        }
        let (now, skew) = (now.as_secs_f64(), f64::from(self.skew_seconds));
        let left = claims["exp"].as_f64().ok_or("the token has no expiry")? - now;
        // The clocks may differ, so one that has just expired gets the rest of the skew.
        let left = if left > 0.0 { left } else { left + skew };
        if left <= 0.0 {
            return Err("the token has expired".to_owned());
        }
        if !claims["nbf"].is_null() && claims["nbf"].as_f64().is_none_or(|start| start > now + skew) {
            return Err("the token is not valid yet".to_owned());
        }
        let named = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        if !self.audiences.is_empty() && !named.iter().any(|one| self.audiences.iter().any(|our| one == our))
        {
            return Err("the token's audience is not in `sasl.oauthbearer.expected.audience`".to_owned());
        }
        if self.issuer.as_ref().is_some_and(|issuer| claims["iss"] != *issuer) {
            return Err("the token's issuer is not `sasl.oauthbearer.expected.issuer`".to_owned());
        }
        let user = claims[&self.user_claim].as_str().map(str::trim).filter(|user| !user.is_empty());
        let user = user.ok_or_else(|| format!("the token has no `{}`", self.user_claim))?;
        Ok((user.to_owned(), Duration::from_secs_f64(left.min(f64::from(u32::MAX)))))
    }
}

/// What is signed, the header, the claims and the signature.
fn parts(token: &str) -> Option<(&str, Value, Value, Vec<u8>)> {
    let (signed, signature) = token.rsplit_once('.')?;
    let (header, claims) = signed.split_once('.')?;
    let json = |part: &str| serde_json::from_slice(&BASE64.decode(part).ok()?).ok();
    Some((signed, json(header)?, json(claims)?, BASE64.decode(signature).ok()?))
}

/// None if the key is not one for the algorithm. Those with a shared secret, and `none`, are not accepted.
fn is_signed(key: &Value, algorithm: &str, message: &[u8], signed: &[u8]) -> Option<bool> {
    let field = |name: &str| BASE64.decode(key[name].as_str()?).ok();
    let rsa = |parameters| {
        // Some issuers write the sign byte of a Java BigInteger.
        let n: Vec<u8> = field("n")?.into_iter().skip_while(|byte| *byte == 0).collect();
        Some(RsaPublicKeyComponents { n, e: field("e")? }.verify(parameters, message, signed).is_ok())
    };
    let plain =
        |algorithm, key: Vec<u8>| UnparsedPublicKey::new(algorithm, key).verify(message, signed).is_ok();
    let point = || Some([vec![4], field("x")?, field("y")?].concat());
    match (algorithm, key["kty"].as_str()?, key["crv"].as_str()) {
        ("RS256", "RSA", _) => rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        ("RS384", "RSA", _) => rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        ("RS512", "RSA", _) => rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        ("PS256", "RSA", _) => rsa(&signature::RSA_PSS_2048_8192_SHA256),
        ("PS384", "RSA", _) => rsa(&signature::RSA_PSS_2048_8192_SHA384),
        ("PS512", "RSA", _) => rsa(&signature::RSA_PSS_2048_8192_SHA512),
        ("ES256", "EC", Some("P-256")) => Some(plain(
            &signature::ECDSA_P256_SHA256_FIXED as &dyn signature::VerificationAlgorithm,
            point()?,
        )),
        ("ES384", "EC", Some("P-384")) => Some(plain(&signature::ECDSA_P384_SHA384_FIXED, point()?)),
        ("EdDSA", "OKP", Some("Ed25519")) => Some(plain(&signature::ED25519, field("x")?)),
        _ => None,
    }
}
