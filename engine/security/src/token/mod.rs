//! Where the token of OAUTHBEARER comes from: a file that another program renews, or a token endpoint (KIP-768).

mod endpoint;
mod renewal;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;

use self::endpoint::Endpoint;
pub use self::endpoint::RESPONSE_BYTES_MAX;
use self::renewal::Renewal;
use crate::client::file_of_url;
use crate::settings::Given;
use crate::store::Source;

const URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// What to do where a token can only be made by a program other than ours.
pub(crate) const BY_FILE: &str = "set `sasl.oauthbearer.token.endpoint.url` to file:///PATH, and let another program write a token \
                                  to that file and renew it";

/// Why the token endpoint has given no token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NoToken {
    /// It has refused the request, or it has never given a token. The settings are probably wrong.
    Refused(String),
    /// It has given tokens before, and is unavailable now. A later login can succeed.
    Unavailable(String),
}

pub(crate) enum Tokens {
    File(PathBuf),
    Fetched(Renewal),
}

impl Tokens {
    /// `options` are those of `sasl.jaas.config`. Nothing is sent yet.
    pub(crate) fn new(given: &Given, options: &BTreeMap<String, String>) -> Result<Tokens, String> {
        let url = given.get(URL).ok_or_else(|| {
            format!(
                "OAUTHBEARER needs `{URL}`: the https URL of a token endpoint, or file:///PATH of a token"
            )
        })?;
        let Some(file) = file_of_url(url) else {
            return Ok(Tokens::Fetched(Renewal::new(Endpoint::new(url, given, options)?)));
        };
        let tokens = Tokens::File(file);
        tokens.current()?;
        Ok(tokens)
    }

    /// Waits until [`Tokens::current`] is a token that has not expired.
    pub(crate) async fn renew(&self) -> Result<(), NoToken> {
        match self {
            Tokens::File(_) => Ok(()),
            Tokens::Fetched(renewal) => renewal.renew().await,
        }
    }

    /// A file is read again each time, because another program renews it.
    pub(crate) fn current(&self) -> Result<String, String> {
        match self {
            Tokens::File(file) => {
                let source = Source::file(URL, file)?;
                let token = source.text().filter(|text| is_token(text)).map(str::to_owned);
                token.ok_or_else(|| source.problem("it must hold an access token, and nothing else"))
            }
            Tokens::Fetched(renewal) => renewal.latest().ok_or_else(|| "no token was fetched".to_owned()),
        }
    }

    /// What to check after a server has refused a token.
    pub(crate) fn advice(&self) -> String {
        match self {
            Tokens::File(file) => {
                format!("Check that the token in {} is valid and has not expired", file.display())
            }
            Tokens::Fetched(renewal) => format!(
                "Check that it accepts the issuer, the audience and the scope of the tokens from {}",
                renewal.endpoint()
            ),
        }
    }
}

/// Whether a text is RFC 6750's `b64token`.
fn is_token(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte))
}
