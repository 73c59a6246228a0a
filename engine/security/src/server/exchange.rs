//! The server's side of a SASL login.
//!
//! An unknown user and a wrong password get the same responses. For SCRAM, an unknown user is challenged as if it existed.

use std::collections::BTreeMap;
use std::time::Duration;

use aws_lc_rs::{digest, hmac};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use subtle::ConstantTimeEq as _;

use super::ListenerSettings;
use super::token::Tokens;
use crate::login::{OAUTHBEARER, PLAIN};
use crate::scram::{Hash, ITERATIONS_MIN, xor};
use crate::{jaas, random};

const JAAS: &str = "sasl.jaas.config";
const SESSION: &str = "connections.max.reauth.ms";
const WRONG_PASSWORD: &str = "unknown user or wrong password";

/// The mechanisms of a listener, and their limits.
pub struct Sasl {
    /// Each with the longest time of its sessions.
    mechanisms: Vec<(&'static str, Mechanism, Option<Duration>)>,
    /// `sasl.server.max.receive.size`: the largest request before a login has succeeded.
    pub request_bytes_max: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
}

enum Mechanism {
    /// The digest of each user's password.
    Plain(BTreeMap<String, digest::Digest>),
    Scram {
        hash: Hash,
        /// The user with which nodes log in. Without it, a new cluster could not start to store a credential.
        of_nodes: Option<(String, StoredKeys)>,
        /// For unknown users, while no credential is stored.
        decoy: StoredKeys,
    },
    Token(Tokens),
}

/// What a server stores of a user's password for SCRAM.
#[derive(Clone)]
#[expect(missing_docs, reason = "the names are those of RFC 5802")]
pub struct StoredKeys {
    pub salt: Vec<u8>,
    pub iterations: u32,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
}

impl StoredKeys {
    /// The keys of a password, for SCRAM-SHA-512 or else for SCRAM-SHA-256.
    #[must_use]
    pub fn new(is_sha512: bool, password: &str, salt: &[u8]) -> StoredKeys {
        let hash = if is_sha512 { Hash::Sha512 } else { Hash::Sha256 };
        let (client_key, server_key) = hash.keys(password, salt, ITERATIONS_MIN);
        let stored_key = hash.digest(&client_key);
        StoredKeys { salt: salt.to_vec(), iterations: ITERATIONS_MIN.get(), stored_key, server_key }
    }

    /// Keys for an unknown user that look like these, and are the same on every broker.
    fn decoy(&self, user: &str) -> StoredKeys {
        let key = hmac::Key::new(hmac::HMAC_SHA512, &self.server_key);
        let noise = hmac::sign(&key, &[b"decoy ", user.as_bytes()].concat());
        // Kafka's tools make salts of digits and lowercase letters.
        let is_text = self.salt.iter().all(u8::is_ascii_alphanumeric);
        let alike = |byte: &u8| match is_text {
            true => b"0123456789abcdefghijklmnopqrstuvwxyz"[usize::from(byte % 36)],
            false => *byte,
        };
        let salt = noise.as_ref().iter().cycle().take(self.salt.len()).map(alike).collect();
        StoredKeys { salt, stored_key: Vec::new(), ..self.clone() }
    }
}

impl Sasl {
    pub(super) fn new(settings: &ListenerSettings<'_>) -> Result<Sasl, String> {
        let enabled = settings.get("sasl.enabled.mechanisms").unwrap_or("GSSAPI").split(',');
        let millis = |name: &str, default: u32| {
            Ok::<_, String>(Duration::from_millis(settings.number(name, default)?.into()))
        };
        let with_session = |name: &str| {
            let (name, mechanism) = mechanism(settings, name.trim())?;
            let own = format!("{}.{SESSION}", name.to_lowercase());
            let session = millis(if settings.get(&own).is_some() { &own } else { SESSION }, 0)?;
            Ok((name, mechanism, Some(session).filter(|max| !max.is_zero())))
        };
        let mechanisms: Vec<_> = enabled.map(with_session).collect::<Result<_, String>>()?;
        if let Some(used) = settings.of_nodes.filter(|used| mechanisms.iter().all(|(name, ..)| name != used))
        {
            return Err(format!(
                "nodes log in with {used}, which is not in `sasl.enabled.mechanisms`; check `sasl.mechanism.inter.broker.protocol` \
                 and `sasl.mechanism.controller.protocol`"
            ));
        }
        Ok(Sasl {
            mechanisms,
            request_bytes_max: settings.number("sasl.server.max.receive.size", 512 << 10)?,
            failure_delay: millis("connection.failed.authentication.delay.ms", 100)?,
        })
    }

    /// The names of its mechanisms.
    pub fn mechanisms(&self) -> impl Iterator<Item = &'static str> {
        self.mechanisms.iter().map(|(name, ..)| *name)
    }

    /// Begins a login, if the listener has this mechanism.
    #[must_use]
    pub fn begin(&self, mechanism: &str) -> Option<Exchange<'_>> {
        let (_, mechanism, session_max) = self.mechanisms.iter().find(|(name, ..)| *name == mechanism)?;
        Some(Exchange { mechanism, session_max: *session_max, state: State::New })
    }
}

fn mechanism(settings: &ListenerSettings<'_>, name: &str) -> Result<(&'static str, Mechanism), String> {
    settings.only_kafkas("sasl.server.callback.handler.class", Some(name))?;
    let setting = settings.own(&format!("{}.{JAAS}", name.to_lowercase()));
    let options = settings.of_mechanism(name, JAAS).map(jaas::options).transpose();
    let options = options.map_err(|problem| format!("`{setting}`: {problem}"))?.unwrap_or_default();
    let scram = |hash: Hash| {
        let keys = |password: &str| StoredKeys::new(matches!(hash, Hash::Sha512), password, &random::<24>());
        let own =
            options.get("username").zip(options.get("password")).filter(|_| settings.of_nodes == Some(name));
        let of_nodes = own.map(|(user, password)| (user.clone(), keys(password)));
        Ok((
            hash.mechanism(),
            Mechanism::Scram { hash, of_nodes, decoy: keys(&STANDARD.encode(random::<24>())) },
        ))
    };
    match name {
        PLAIN => {
            let user = |(name, password): (&String, &String)| {
                Some((name.strip_prefix("user_")?.to_owned(), digest::digest(&digest::SHA256, password.as_bytes())))
            };
            let users: BTreeMap<_, _> = options.iter().filter_map(user).collect();
            if users.is_empty() {
                return Err(format!(
                    "PLAIN has no users; add user_NAME=\"PASSWORD\" to `{setting}`. A JAAS file is not read"
                ));
            }
            Ok((PLAIN, Mechanism::Plain(users)))
        }
        "SCRAM-SHA-256" => scram(Hash::Sha256),
        "SCRAM-SHA-512" => scram(Hash::Sha512),
        OAUTHBEARER => Ok((OAUTHBEARER, Mechanism::Token(Tokens::new(settings)?))),
        _ => Err("`sasl.enabled.mechanisms` must list only PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. Kafka's \
                  default, GSSAPI, is not supported"
            .to_owned()),
    }
}

/// One login in progress.
pub struct Exchange<'a> {
    mechanism: &'a Mechanism,
    session_max: Option<Duration>,
    state: State,
}

enum State {
    New,
    /// SCRAM, after the client's first message.
    Named {
        first: First,
    },
    Challenged {
        first: First,
        challenge: String,
        nonce: String,
        keys: StoredKeys,
    },
    /// OAUTHBEARER has described the error, and waits for the acknowledgment.
    Refused(String),
    Over,
}

struct First {
    header: String,
    bare: String,
    user: String,
    nonce: String,
}

/// What a message of the client has led to.
#[derive(Debug)]
pub enum Progress {
    /// Send this, and wait for the next message.
    Challenge(Vec<u8>),
    /// Look up the SCRAM credential of this user, and call [`Exchange::challenge`].
    Lookup(String),
    /// The login has succeeded.
    Done {
        /// The last message for the client.
        message: Vec<u8>,
        /// Who the client is.
        user: String,
        /// After this time, it must have logged in again.
        session: Option<Duration>,
    },
}

/// Why a login has failed. Neither text has anything that the client has sent.
#[derive(PartialEq, Eq, Debug)]
pub struct Failure {
    /// For the client.
    pub message: String,
    /// For the server's log.
    pub cause: String,
}

impl Exchange<'_> {
    /// Takes the client's next message. `now` is the time since 1970.
    ///
    /// # Errors
    /// The login has failed.
    pub fn next(&mut self, message: &[u8], now: Duration) -> Result<Progress, Failure> {
        let session_max = self.session_max;
        let done = |message, user: &str, valid: Option<Duration>| Progress::Done {
            message,
            user: user.to_owned(),
            session: [valid, session_max].into_iter().flatten().min(),
        };
        let malformed = || "its message is malformed".to_owned();
        let text = str::from_utf8(message).unwrap_or_default();
        let progress = match (self.mechanism, std::mem::replace(&mut self.state, State::Over)) {
            (Mechanism::Plain(users), State::New) => {
                plain(users, text).map(|user| done(Vec::new(), user, None))
            }
            (Mechanism::Scram { .. }, State::New) => first(text).ok_or_else(malformed).map(|first| {
                let user = first.user.clone();
                self.state = State::Named { first };
                Progress::Lookup(user)
            }),
            (Mechanism::Scram { hash, .. }, State::Challenged { first, challenge, nonce, keys }) => {
                last(*hash, (&first, &challenge, &nonce), &keys, text)
                    .map(|message| done(message.into_bytes(), &first.user, None))
                    .ok_or_else(|| WRONG_PASSWORD.to_owned())
            }
            (Mechanism::Token(tokens), State::New) => {
                bearer(text).ok_or_else(malformed).and_then(|(acts_as, token)| {
                    match tokens.verify(token, now) {
                        Ok((user, valid)) if acts_as.is_none_or(|name| name == user) => {
                            Ok(done(Vec::new(), &user, Some(valid)))
                        }
                        Ok(_) => Err("it wants to act as another user".to_owned()),
                        Err(cause) => {
                            self.state = State::Refused(cause);
                            Ok(Progress::Challenge(INVALID_TOKEN.into()))
                        }
                    }
                })
            }
            (_, State::Refused(cause)) => Err(cause),
            _ => Err(malformed()),
        };
        progress.map_err(|cause| {
            let message = match self.mechanism {
                Mechanism::Plain(_) | Mechanism::Scram { .. } => {
                    "Authentication failed: Invalid username or password"
                }
                Mechanism::Token(_) => INVALID_TOKEN,
            };
            Failure { message: message.to_owned(), cause }
        })
    }

    /// Whether the user of [`Progress::Lookup`] is the one of nodes, which can log in before the metadata is read.
    #[must_use]
    pub fn is_of_nodes(&self) -> bool {
        matches!(
            (self.mechanism, &self.state),
            (Mechanism::Scram { of_nodes: Some((user, _)), .. }, State::Named { first }) if *user == first.user
        )
    }

    /// The challenge after [`Progress::Lookup`]. `own` are the user's keys, and `any` those of any user.
    pub fn challenge(&mut self, own: Option<StoredKeys>, any: Option<&StoredKeys>) -> Vec<u8> {
        let is_of_nodes = self.is_of_nodes();
        let (Mechanism::Scram { of_nodes, decoy, .. }, State::Named { first }) =
            (self.mechanism, std::mem::replace(&mut self.state, State::Over))
        else {
            return Vec::new();
        };
        let of_nodes = of_nodes.as_ref().filter(|_| is_of_nodes).map(|(_, keys)| keys.clone());
        let keys = own.or(of_nodes).unwrap_or_else(|| any.unwrap_or(decoy).decoy(&first.user));
        let nonce = format!("{}{}", first.nonce, STANDARD.encode(random::<24>()));
        let challenge = format!("r={nonce},s={},i={}", STANDARD.encode(&keys.salt), keys.iterations);
        self.state = State::Challenged { first, challenge: challenge.clone(), nonce, keys };
        challenge.into_bytes()
    }
}

/// RFC 7628's description of an error.
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// RFC 4616.
fn plain<'m>(users: &BTreeMap<String, digest::Digest>, message: &'m str) -> Result<&'m str, String> {
    let [acts_as, user, password] = message.split('\0').collect::<Vec<_>>()[..] else {
        return Err("its message is malformed".to_owned());
    };
    let given = digest::digest(&digest::SHA256, password.as_bytes());
    let is_right = users.get(user).is_some_and(|known| known.as_ref().ct_eq(given.as_ref()).into());
    match is_right && !password.is_empty() {
        true if acts_as.is_empty() || acts_as == user => Ok(user),
        true => Err("it wants to act as another user".to_owned()),
        false => Err(WRONG_PASSWORD.to_owned()),
    }
}

/// Splits off the header of RFC 5801, which must not ask for channel binding. Gives whom the client wants to act as, and the rest.
fn after_header(message: &str) -> Option<(Option<String>, &str)> {
    let (acts_as, rest) = message.strip_prefix("n,").or(message.strip_prefix("y,"))?.split_once(',')?;
    Some((if acts_as.is_empty() { None } else { Some(name(acts_as.strip_prefix("a=")?)?) }, rest))
}

fn name(escaped: &str) -> Option<String> {
    let is_valid = !escaped.is_empty() && !escaped.replace("=2C", "").replace("=3D", "").contains('=');
    is_valid.then(|| escaped.replace("=2C", ",").replace("=3D", "="))
}

fn first(message: &str) -> Option<First> {
    let (acts_as, bare) = after_header(message)?;
    let mut fields = bare.split(',');
    let (user, nonce) = (name(fields.next()?.strip_prefix("n=")?)?, fields.next()?.strip_prefix("r=")?);
    // There are no delegation tokens.
    let is_valid = acts_as.is_none_or(|name| name == user) && fields.all(|field| field != "tokenauth=true");
    let header = message[..message.len() - bare.len()].to_owned();
    is_valid.then(|| First { header, bare: bare.to_owned(), user, nonce: nonce.to_owned() })
}

/// The server's last message, if the client's last proves that it knows the password.
fn last(
    hash: Hash,
    (first, challenge, nonce): (&First, &str, &str),
    keys: &StoredKeys,
    message: &str,
) -> Option<String> {
    let (unproven, proof) = message.rsplit_once(",p=")?;
    let mut fields = unproven.split(',');
    let (binding, repeated) = (fields.next()?.strip_prefix("c=")?, fields.next()?.strip_prefix("r=")?);
    // Before version 2.6.1, librdkafka puts its own nonce in front once more.
    let is_this_login = binding == STANDARD.encode(&first.header) && repeated.ends_with(nonce);
    let exchange = format!("{},{challenge},{unproven}", first.bare);
    let (proof, signature) = (STANDARD.decode(proof).ok()?, hash.sign(&keys.stored_key, &exchange));
    let is_proven = bool::from(hash.digest(&xor(&proof, &signature)).ct_eq(&keys.stored_key));
    (is_this_login && is_proven && proof.len() == signature.len())
        .then(|| format!("v={}", STANDARD.encode(hash.sign(&keys.server_key, &exchange))))
}

/// RFC 7628: whom the client wants to act as, and its token.
fn bearer(message: &str) -> Option<(Option<String>, &str)> {
    let (acts_as, rest) = after_header(message)?;
    let (scheme, token) = rest.split('\u{1}').find_map(|pair| pair.strip_prefix("auth="))?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| (acts_as, token.trim()))
}
