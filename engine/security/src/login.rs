//! The messages of a SASL login.

use crate::scram::{Expected, First, Hash};
use crate::token::{NoToken, Tokens};

pub(crate) const PLAIN: &str = "PLAIN";
pub(crate) const OAUTHBEARER: &str = "OAUTHBEARER";
/// The most characters of a server's message that are shown.
const MESSAGE_CHARS_MAX: usize = 500;

/// What a client logs in with.
pub struct Credentials(Kind);

enum Kind {
    Plain { user: String, password: String },
    Scram { hash: Hash, user: String, password: String, is_delegation_token: bool },
    Token { tokens: Tokens, extensions: String },
}

impl Credentials {
    pub(crate) fn plain(user: String, password: String) -> Credentials {
        Credentials(Kind::Plain { user, password })
    }

    pub(crate) fn scram(
        hash: Hash,
        user: String,
        password: String,
        is_delegation_token: bool,
    ) -> Credentials {
        Credentials(Kind::Scram { hash, user, password, is_delegation_token })
    }

    pub(crate) fn token<'a>(
        tokens: Tokens,
        extensions: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<Credentials, String> {
        let extension = |(name, value): (&str, &str)| {
            let is_name =
                !name.is_empty() && name != "auth" && name.bytes().all(|byte| byte.is_ascii_alphabetic());
            (is_name && !value.contains(char::is_control))
                .then(|| format!("{name}={value}\u{1}"))
                .ok_or("an extension of OAUTHBEARER must be NAME=VALUE, with only letters in its name")
        };
        let extensions = extensions.map(extension).collect::<Result<_, _>>()?;
        Ok(Credentials(Kind::Token { tokens, extensions }))
    }

    /// The value of `sasl.mechanism`.
    #[must_use]
    pub fn mechanism(&self) -> &'static str {
        match &self.0 {
            Kind::Plain { .. } => PLAIN,
            Kind::Scram { hash, .. } => hash.mechanism(),
            Kind::Token { .. } => OAUTHBEARER,
        }
    }

    /// What to check after a server has refused them.
    #[must_use]
    pub fn advice(&self) -> String {
        match &self.0 {
            Kind::Plain { .. } | Kind::Scram { .. } => "Check the user name and the password".to_owned(),
            Kind::Token { tokens, .. } => tokens.advice(),
        }
    }

    /// Waits for a token from the token endpoint, if the login needs one and the last one has expired. The wait does not block the
    /// thread, and it ends by the timeouts in `sasl.login.*`.
    ///
    /// # Errors
    /// The endpoint has given no token.
    pub async fn prepare(&self) -> Result<(), NoToken> {
        match &self.0 {
            Kind::Plain { .. } | Kind::Scram { .. } => Ok(()),
            Kind::Token { tokens, .. } => tokens.renew().await,
        }
    }

    /// Begins a login after [`Credentials::prepare`], and returns its first message.
    ///
    /// # Errors
    /// The token cannot be read.
    pub fn begin(&self) -> Result<(Login, Vec<u8>), String> {
        let (step, secret, message) = match &self.0 {
            Kind::Plain { user, password } => (Step::Sent, password.clone(), format!("\0{user}\0{password}")),
            Kind::Scram { hash, user, password, is_delegation_token } => {
                let first = First::new(user, *is_delegation_token);
                let message = first.message();
                (Step::Challenge(*hash, first), password.clone(), message)
            }
            Kind::Token { tokens, extensions } => {
                let token = tokens.current()?;
                let message = format!("n,,\u{1}auth=Bearer {token}\u{1}{extensions}\u{1}");
                (Step::Token, token, message)
            }
        };
        Ok((Login { step, secret }, message.into_bytes()))
    }
}

/// One login in progress.
pub struct Login {
    step: Step,
    secret: String,
}

enum Step {
    Sent,
    Token,
    Challenge(Hash, First),
    Signature(Expected),
    Refused,
}

impl Login {
    /// The next message after a response without an error code; `None` if the login has succeeded.
    ///
    /// # Errors
    /// Why the server's response is not accepted.
    pub fn next(&mut self, response: &[u8]) -> Result<Option<Vec<u8>>, String> {
        match std::mem::replace(&mut self.step, Step::Refused) {
            Step::Sent => Ok(None),
            Step::Token if response.is_empty() => Ok(None),
            // RFC 7628: the server has described an error, and fails the login after this acknowledgment.
            Step::Token => Ok(Some(vec![1])),
            Step::Challenge(hash, first) => {
                let (message, expected) = first.prove(hash, &self.secret, response)?;
                self.step = Step::Signature(expected);
                Ok(Some(message.into_bytes()))
            }
            Step::Signature(expected) => expected.verify(response).map(|()| None),
            Step::Refused => Err("it has not accepted the token".to_owned()),
        }
    }

    /// A server's message as it may be shown: on one line, and without the password or the token.
    #[must_use]
    pub fn shown(&self, message: &str) -> String {
        shown(message, std::slice::from_ref(&self.secret))
    }
}

/// A server's message on one line, and without these secrets.
pub(crate) fn shown(message: &str, secrets: &[String]) -> String {
    let hidden = secrets.iter().fold(message.to_owned(), |text, secret| text.replace(secret, "(hidden)"));
    hidden
        .replace(char::is_control, " ")
        .trim()
        .trim_end_matches('.')
        .chars()
        .take(MESSAGE_CHARS_MAX)
        .collect()
}
