//! Requests a token with client credentials (RFC 6749, section 4.4), as Java's client does.

#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "only real clients fetch tokens")]

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::{BY_FILE, NoToken, URL, is_token};
use crate::settings::Given;
use crate::tls::Connector;
use crate::{client, login};

/// The largest response of a token endpoint.
pub const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// A token that lasts longer is renewed as if it lasted this long.
const LIFETIME_MAX: Duration = Duration::from_hours(24);
/// The largest value of a timeout or a backoff.
const MILLIS_MAX: u64 = 3_600_000;

/// Each part of the request has a name in Kafka 4.1, one in librdkafka, and an option of `sasl.jaas.config`.
const ID: ([&str; 2], &str) =
    (["sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"], "clientId");
const SECRET: ([&str; 2], &str) =
    (["sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"], "clientSecret");
const SCOPE: ([&str; 2], &str) = (["sasl.oauthbearer.scope"; 2], "scope");

pub(crate) struct Endpoint {
    url: Uri,
    tls: Option<Connector>,
    authorization: String,
    form: String,
    /// Every form in which the client's secret is sent. A response can repeat them.
    secrets: [String; 3],
    connect_timeout: Duration,
    read_timeout: Duration,
    /// The first pause between attempts. Each one is twice as long as the one before.
    backoff: Duration,
    /// The time after which no attempt begins.
    retry_time: Duration,
}

pub(super) struct Token {
    pub(super) text: String,
    /// It is zero if the endpoint has not told when the token expires.
    pub(super) lifetime: Duration,
}

impl Endpoint {
    pub(super) fn new(
        url: &str,
        given: &Given,
        options: &BTreeMap<String, String>,
    ) -> Result<Endpoint, String> {
        let url = url.parse().ok().filter(is_usable).ok_or_else(|| {
            format!("`{URL}` must be https://HOST/PATH, http://HOST/PATH or file:///PATH, without a user or a password")
        })?;
        if let Some(name) = other_grant(given) {
            return Err(format!(
                "`{name}` is not supported: tokens are fetched only with a client id and a secret. Remove it, or {BY_FILE}"
            ));
        }
        // As in Java, a setting wins over the option.
        let part = |(names, option): ([&'static str; 2], &str)| {
            let of_jaas = options.get(option).map(|value| value.trim()).filter(|value| !value.is_empty());
            given.one_of(&names).map(|set| set.map(|(_, value)| value).or(of_jaas))
        };
        let required = |what: &str, (names, option): ([&'static str; 2], &str)| {
            part((names, option))?.ok_or_else(|| {
                format!(
                    "the client {what} for the token endpoint is missing; set `{}`, or {option}=\"...\" in `sasl.jaas.config`",
                    names[0]
                )
            })
        };
        let (id, secret) = (required("id", ID)?, required("secret", SECRET)?);
        let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        let encodes =
            given.choice("sasl.oauthbearer.header.urlencode", &[("true", true), ("false", false)])?;
        let basic = BASE64_STANDARD.encode(match encodes {
            Some(true) => format!("{}:{}", encoded(id), encoded(secret)),
            _ => format!("{id}:{secret}"),
        });
        let scope = part(SCOPE)?.map(|scope| format!("&scope={}", encoded(scope))).unwrap_or_default();
        let millis = |name: &str, least: u64, default: u64| {
            let millis = given.get(name).map_or(Some(default), |text| text.parse().ok());
            let millis = millis.filter(|millis| (least..=MILLIS_MAX).contains(millis));
            millis.map(Duration::from_millis).ok_or(format!("`{name}` must be from {least} to {MILLIS_MAX}"))
        };
        Ok(Endpoint {
            tls: (url.scheme_str() == Some("https")).then(|| connector(given, options)).transpose()?,
            url,
            authorization: format!("Basic {basic}"),
            form: format!("grant_type=client_credentials{scope}"),
            secrets: [basic, encoded(secret), secret.to_owned()],
            connect_timeout: millis("sasl.login.connect.timeout.ms", 1, 10_000)?,
            read_timeout: millis("sasl.login.read.timeout.ms", 1, 10_000)?,
            backoff: millis("sasl.login.retry.backoff.ms", 0, 100)?.max(Duration::from_millis(1)),
            retry_time: millis("sasl.login.retry.backoff.max.ms", 0, 10_000)?,
        })
    }

    /// Requests a token, and tries again for a while if the endpoint is unavailable.
    pub(super) async fn fetch(&self) -> Result<Token, NoToken> {
        let (end, mut pause) = (Instant::now() + self.retry_time, self.backoff);
        loop {
            match self.attempt().await {
                Err(NoToken::Unavailable(_)) if Instant::now() + pause < end => sleep(pause).await,
                result => return result,
            }
            pause *= 2;
        }
    }

    fn refused(&self, cause: impl Display) -> NoToken {
        NoToken::Refused(format!("cannot get a token from {self}: {cause}"))
    }

    fn unavailable(&self, cause: impl Display) -> NoToken {
        NoToken::Unavailable(format!("cannot get a token from {self}: {cause}"))
    }

    fn late(&self, setting: &str, time: Duration) -> NoToken {
        self.unavailable(format_args!("it has not responded within {setting}={}", time.as_millis()))
    }

    fn lost(&self, error: &(dyn std::error::Error + 'static)) -> NoToken {
        let causes = std::iter::successors(Some(error), |error| error.source());
        let refusal = causes.filter_map(|cause| self.tls.as_ref()?.refusal(cause.downcast_ref()?)).next();
        match refusal {
            Some(cause) => self.refused(cause),
            None if error.is::<LengthLimitError>() => self.refused(format_args!(
                "its response is larger than {} MiB. Check `{URL}`",
                RESPONSE_BYTES_MAX >> 20
            )),
            None => {
                self.unavailable(format_args!("{error}. Check `{URL}`, and that the endpoint is running"))
            }
        }
    }

    async fn attempt(&self) -> Result<Token, NoToken> {
        let host = self.url.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = self.url.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let stream = self.connected(TcpStream::connect((host, port))).await?;
        let (status, body) = match &self.tls {
            Some(tls) => self.post(self.connected(tls.connect(host, stream)).await?).await?,
            None => self.post(stream).await?,
        };
        let body = serde_json::from_slice(&body).unwrap_or_default();
        if !status.is_success() {
            return Err(self.failure(status, &body));
        }
        token(&body)
            .ok_or_else(|| self.refused(format_args!("its response has no access token. Check `{URL}`")))
    }

    async fn connected<S>(&self, step: impl Future<Output = std::io::Result<S>>) -> Result<S, NoToken> {
        let result = timeout(self.connect_timeout, step).await;
        let result = result.map_err(|_| self.late("sasl.login.connect.timeout.ms", self.connect_timeout))?;
        result.map_err(|error| self.lost(&error))
    }

    async fn post(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    ) -> Result<(StatusCode, Vec<u8>), NoToken> {
        let exchange = async {
            let query = self.url.query().map(|query| format!("?{query}")).unwrap_or_default();
            let request = Request::post(format!("{}{query}", self.url.path()))
                .header(HOST, self.url.authority().map_or("", |authority| authority.as_str()))
                .header(ACCEPT, "application/json")
                .header(AUTHORIZATION, &self.authorization)
                .header(CACHE_CONTROL, "no-cache")
                .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
                .header(USER_AGENT, concat!("tribunal/", env!("CARGO_PKG_VERSION")))
                .body(self.form.clone())?;
            let (mut sender, connection) =
                hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
            // The task ends with the response, or when the request is dropped.
            tokio::spawn(connection);
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await?;
            Ok::<_, Box<dyn std::error::Error + Send + Sync>>((head.status, body.to_bytes().to_vec()))
        };
        let result = timeout(self.read_timeout, exchange).await;
        let result = result.map_err(|_| self.late("sasl.login.read.timeout.ms", self.read_timeout))?;
        result.map_err(|error| self.lost(&*error))
    }

    /// Only the fields that describe an error are shown: those of RFC 6749, or else Okta's.
    fn failure(&self, status: StatusCode, body: &Value) -> NoToken {
        let fields = ["error", "error_description", "errorCode", "errorSummary"];
        let said: Vec<&str> = fields.iter().filter_map(|field| body[field].as_str()).collect();
        let said = login::shown(&said.join(": "), &self.secrets);
        let said = if said.is_empty() { said } else { format!(" ({said})") };
        let response = format!("it has responded with {status}{said}");
        match status.as_u16() {
            400 | 401 | 403 => {
                self.refused(format_args!("{response}. Check the client id, the secret and the scope"))
            }
            408 | 425 | 429 | 500 | 502..=504 | 506.. => self.unavailable(response),
            // A redirect would take the secret to an address that the settings do not name.
            300..400 => self.refused(format_args!("{response}. Redirects are not followed; correct `{URL}`")),
            _ => self.refused(format_args!("{response}. Check `{URL}`")),
        }
    }
}

/// The URL without its query, which can hold a secret.
impl Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.url.to_string().split('?').next().unwrap_or_default())
    }
}

fn is_usable(url: &Uri) -> bool {
    let is_host_and_port = |authority: &hyper::http::uri::Authority| {
        !authority.host().is_empty()
            && !authority.as_str().contains('@')
            && (authority.port().is_some() || authority.as_str() == authority.host())
    };
    matches!(url.scheme_str(), Some("http" | "https")) && url.authority().is_some_and(is_host_and_port)
}

/// A setting that asks for a token in another way than with a client's secret.
fn other_grant(given: &Given) -> Option<&str> {
    let asks = |name: &str, value: &str| match name.strip_prefix("sasl.oauthbearer.") {
        Some("grant.type") => value != "client_credentials",
        Some("jwt.retriever.class") => {
            !value.ends_with(".DefaultJwtRetriever") && !value.ends_with(".ClientCredentialsJwtRetriever")
        }
        Some("metadata.authentication.type") => value != "none",
        Some(own) => ["assertion.file", "assertion.private.key."].iter().any(|start| own.starts_with(start)),
        None => false,
    };
    given.0.iter().find(|(name, value)| !value.is_empty() && asks(name, value)).map(|(name, _)| name.as_str())
}

/// As in Java and librdkafka, the endpoint has TLS settings of its own. Those for the brokers do not apply to it.
fn connector(given: &Given, options: &BTreeMap<String, String>) -> Result<Connector, String> {
    let mut own = Given(options.clone());
    own.0.retain(|name, _| name.starts_with("ssl."));
    for (name, same) in [("https.ca.location", "ssl.ca.location"), ("https.ca.pem", "ssl.ca.pem")] {
        own.0.extend(given.get(name).map(|value| (same.to_owned(), value.to_owned())));
    }
    let trust_setting = "https.ca.location, or in the option ssl.truststore.location of sasl.jaas.config";
    let connector = own.check_names().and_then(|()| client::connector(&own, trust_setting));
    connector.map_err(|problem| {
        format!("TLS for the token endpoint: {}", problem.replace("`ssl.ca.", "`https.ca."))
    })
}

/// The token of a response. It lasts until its claim `exp` or the end of `expires_in`, whichever comes first.
fn token(response: &Value) -> Option<Token> {
    let mut texts = ["access_token", "id_token"].iter().filter_map(|field| response[field].as_str());
    let text = texts.find(|text| !text.trim().is_empty()).map(str::trim).filter(|text| is_token(text))?;
    let seconds = |value: &Value| value.as_f64().or_else(|| value.as_str()?.parse().ok());
    let claimed = || {
        let claims = BASE64_URL_SAFE_NO_PAD.decode(text.split('.').nth(1)?.trim_end_matches('=')).ok()?;
        let expiry = seconds(&serde_json::from_slice::<Value>(&claims).ok()?["exp"])?;
        Some(expiry - SystemTime::UNIX_EPOCH.elapsed().ok()?.as_secs_f64())
    };
    let lifetimes = [claimed(), seconds(&response["expires_in"])].into_iter().flatten();
    // A claim in the past can mean that this machine's clock is wrong, so the broker decides about that token.
    let lifetime = lifetimes.filter_map(|seconds| Duration::try_from_secs_f64(seconds).ok()).min();
    Some(Token { text: text.to_owned(), lifetime: lifetime.unwrap_or_default().min(LIFETIME_MAX) })
}
