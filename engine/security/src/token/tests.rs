//! Client credentials against a token endpoint on loopback.

#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "the endpoint is a real server")]

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::{NoToken, RESPONSE_BYTES_MAX};
use crate::Security;
use crate::testing::{acceptor, assert_refused, path, server};

const JAVA_3: &str = "sasl.jaas.config=M required clientId=\"my app\" clientSecret=\"hunter2+/:\u{fc}\" scope=\"kafka api://a/.default\";";
const BRIEFLY: &str = "sasl.login.retry.backoff.max.ms=0";

/// Its responses come from a function of the request's number, which starts at 1. The status 0 stands for no response.
struct StandIn {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

type Responses = Arc<dyn Fn(usize) -> (u16, String) + Send + Sync>;

impl StandIn {
    async fn start(
        scheme: &str,
        responses: impl Fn(usize) -> (u16, String) + Send + Sync + 'static,
    ) -> StandIn {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("{scheme}://{}/oauth2/token?key=hunter4", listener.local_addr().unwrap());
        let tls = (scheme == "https").then(|| acceptor(server("v1-by-root"), None));
        let stand_in = StandIn { url, requests: Arc::default() };
        let (requests, responses): (_, Responses) = (Arc::clone(&stand_in.requests), Arc::new(responses));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // A client may leave at any time.
                let _ = match &tls {
                    None => respond(stream, &requests, &responses).await,
                    Some(tls) => {
                        async { respond(tls.accept(stream).await?, &requests, &responses).await }.await
                    }
                };
            }
        });
        stand_in
    }

    fn client(&self, settings: &str) -> Security {
        client(&self.url, settings).unwrap()
    }

    fn count(&self) -> usize {
        self.requests.lock().unwrap().len()
    }
}

async fn respond(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    requests: &Mutex<Vec<String>>,
    responses: &Responses,
) -> std::io::Result<()> {
    let mut request = String::new();
    while !request.ends_with("\r\n\r\n") {
        request.push(stream.read_u8().await?.into());
    }
    let length = request.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
    (&mut stream).take(length.parse().unwrap()).read_to_string(&mut request).await?;
    requests.lock().unwrap().push(request);
    let (status, body) = responses(requests.lock().unwrap().len());
    if status == 0 {
        return stream.read_u8().await.map(drop);
    }
    let head = format!("HTTP/1.1 {status} \r\ntransfer-encoding: chunked\r\n\r\n");
    stream.write_all(format!("{head}{:x}\r\n{body}\r\n0\r\n\r\n", body.len()).as_bytes()).await?;
    stream.shutdown().await
}

fn client(url: &str, settings: &str) -> Result<Security, String> {
    let all = format!(
        "security.protocol=SASL_PLAINTEXT|sasl.mechanism=OAUTHBEARER|{}={url}|{settings}",
        super::URL
    );
    Security::new(all.split('|').filter_map(|one| one.split_once('=')))
}

fn run(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test);
}

fn lasting(seconds: f64, number: usize) -> (u16, String) {
    (200, format!(r#"{{"access_token":"token-{number}","token_type":"Bearer","expires_in":{seconds}}}"#))
}

/// The token with which a login begins.
async fn log_in(client: &Security) -> Result<String, NoToken> {
    let credentials = client.credentials().unwrap();
    credentials.prepare().await?;
    let message = String::from_utf8(credentials.begin().unwrap().1).unwrap();
    Ok(message.strip_prefix("n,,\u{1}auth=Bearer ").unwrap().trim_end_matches('\u{1}').to_owned())
}

async fn refusal(client: &Security) -> Result<String, String> {
    log_in(client).await.map_err(|failure| match failure {
        NoToken::Refused(cause) => cause,
        NoToken::Unavailable(cause) => panic!("not refused: {cause}"),
    })
}

async fn until(condition: impl AsyncFn() -> bool) {
    let start = Instant::now();
    while !condition().await {
        assert!(start.elapsed() < Duration::from_mins(1));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// The credentials and the body are those that Kafka 3.9.1 sends for these settings.
#[test]
fn the_request_is_that_of_java_with_the_names_of_each_client() {
    let scope = "sasl.oauthbearer.scope=kafka api://a/.default";
    let named = |prefix: &str| format!("{prefix}.id=my app|{prefix}.secret=hunter2+/:\u{fc}|{scope}");
    let java_4 = named("sasl.oauthbearer.client.credentials.client");
    let (plain, encoded) = ("bXkgYXBwOmh1bnRlcjIrLzrDvA==", "bXkrYXBwOmh1bnRlcjIlMkIlMkYlM0ElQzMlQkM=");
    run(async {
        for (settings, basic) in [
            (JAVA_3.to_owned(), plain),
            (format!("{java_4}|sasl.jaas.config=M required clientId=former;"), plain),
            (format!("{}|sasl.oauthbearer.method=oidc", named("sasl.oauthbearer.client")), plain),
            (format!("{JAVA_3}|sasl.oauthbearer.header.urlencode=true"), encoded),
        ] {
            let endpoint = StandIn::start("http", |number| lasting(600.0, number)).await;
            assert_eq!(log_in(&endpoint.client(&settings)).await.unwrap(), "token-1");
            let request = endpoint.requests.lock().unwrap().concat();
            assert!(request.starts_with("POST /oauth2/token?key=hunter4 HTTP/1.1\r\n"), "{request}");
            for line in [
                &format!("authorization: Basic {basic}"),
                "accept: application/json",
                "cache-control: no-cache",
                "content-type: application/x-www-form-urlencoded",
                "grant_type=client_credentials&scope=kafka+api%3A%2F%2Fa%2F.default",
            ] {
                assert!(request.lines().any(|sent| sent == line), "{line} in {request}");
            }
        }
    });
}

/// The stand-in runs on the thread of the logins, so it could not respond if they blocked that thread.
#[test]
fn logins_share_one_token_which_is_renewed_before_anybody_asks() {
    run(async {
        let endpoint = StandIn::start("http", |number| lasting(600.0, number)).await;
        let client = endpoint.client(JAVA_3);
        assert_eq!(endpoint.count(), 0);
        let logins =
            [(); 8].map(|()| client.clone()).map(|one| tokio::spawn(async move { log_in(&one).await }));
        for login in logins {
            assert_eq!(login.await.unwrap().unwrap(), "token-1");
        }
        assert_eq!(endpoint.count(), 1);

        let endpoint =
            StandIn::start("http", |number| lasting(if number == 1 { 1.5 } else { 600.0 }, number)).await;
        let client = endpoint.client(JAVA_3);
        log_in(&client).await.unwrap();
        until(async || endpoint.count() == 2).await;
        until(async || log_in(&client).await.unwrap() == "token-2").await;
        assert_eq!(endpoint.count(), 2);
    });
}

#[test]
fn a_token_lasts_until_its_claim_and_is_not_kept_without_an_expiry() {
    let jwt = |seconds: u64| {
        let expiry = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + seconds;
        format!("e30.{}.c2ln", BASE64_URL_SAFE_NO_PAD.encode(format!(r#"{{"exp":{expiry}}}"#)))
    };
    run(async {
        for (body, requests) in [
            (format!(r#"{{"access_token":"{}"}}"#, jwt(600)), 1),
            (format!(r#"{{"id_token":"{}","expires_in":0}}"#, jwt(600)), 2),
            (r#"{"access_token":"opaque","expires_in":"600"}"#.to_owned(), 1),
            (r#"{"access_token":"opaque","expires_in":1e19}"#.to_owned(), 1),
            (r#"{"access_token":"opaque"}"#.to_owned(), 2),
        ] {
            let response = (200, body.clone());
            let endpoint = StandIn::start("http", move |_| response.clone()).await;
            let client = endpoint.client(JAVA_3);
            for _ in 0..2 {
                assert!(body.contains(&log_in(&client).await.unwrap()));
            }
            assert_eq!(endpoint.count(), requests, "{body}");
        }
    });
}

#[test]
fn an_outage_is_retried_and_ends_only_a_client_that_never_had_a_token() {
    let unavailable = || (503, "{}".to_owned());
    run(async {
        let endpoint =
            StandIn::start(
                "http",
                move |number| if number < 3 { unavailable() } else { lasting(600.0, number) },
            )
            .await;
        assert_eq!(
            log_in(&endpoint.client(&format!("{JAVA_3}|sasl.login.retry.backoff.ms=1"))).await.unwrap(),
            "token-3"
        );

        let endpoint =
            StandIn::start(
                "http",
                move |number| if number % 2 == 1 { unavailable() } else { lasting(0.0, number) },
            )
            .await;
        let client = endpoint.client(&format!("{JAVA_3}|{BRIEFLY}"));
        assert_refused(refusal(&client).await, "/oauth2/token: it has responded with 503");
        assert_eq!(log_in(&client).await.unwrap(), "token-2");
        assert!(matches!(log_in(&client).await, Err(NoToken::Unavailable(cause)) if cause.contains("503")));
        assert_eq!(log_in(&client).await.unwrap(), "token-4");
    });
}

#[test]
fn a_refusal_has_its_cause_and_no_secret() {
    let echo = r#"{"error":"invalid_client","error_description":"No hunter2+/:\u00fc\nor bXkgYXBwOmh1bnRlcjIrLzrDvA=="}"#;
    run(async {
        for (status, body, cause) in [
            (
                401,
                echo.to_owned(),
                "401 Unauthorized (invalid_client: No (hidden) or (hidden)). Check the client id",
            ),
            (404, "<p>hunter2</p>".to_owned(), "404 Not Found. Check `sasl.oauthbearer.token.endpoint.url`"),
            (307, "{}".to_owned(), "Redirects are not followed"),
            (200, r#"{"refresh_token":"hunter5"}"#.to_owned(), "has no access token"),
            (200, r#"{"access_token":"hunter5\u0001a=b"}"#.to_owned(), "has no access token"),
            (200, " ".repeat(RESPONSE_BYTES_MAX + 1), "larger than 1 MiB"),
        ] {
            let endpoint = StandIn::start("http", move |_| (status, body.clone())).await;
            assert_refused(refusal(&endpoint.client(JAVA_3)).await, cause);
            assert_eq!(endpoint.count(), 1, "{cause}");
        }
        let silent = StandIn::start("http", |_| (0, String::new())).await;
        let client = silent.client(&format!("{JAVA_3}|{BRIEFLY}|sasl.login.read.timeout.ms=50"));
        assert_refused(refusal(&client).await, "not responded within sasl.login.read.timeout.ms=50");
    });
}

#[test]
fn the_endpoint_has_a_truststore_of_its_own() {
    let jaas =
        |options: &str| format!("sasl.jaas.config=M required clientId=a clientSecret=hunter2 {options};");
    let (any_host, store) = ("ssl.endpoint.identification.algorithm=\"\"", path("stores/trust.jks"));
    run(async {
        let endpoint = StandIn::start("https", |number| lasting(600.0, number)).await;
        for (settings, cause) in [
            (
                jaas(&format!("ssl.truststore.location=\"{}\"", path("stores/app.jks"))),
                "unknown CA. Name that CA's certificate in https.ca.location",
            ),
            (jaas(&format!("ssl.truststore.location=\"{store}\"")), "not for the host name 127.0.0.1"),
        ] {
            assert_refused(refusal(&endpoint.client(&settings)).await, cause);
        }
        assert_eq!(endpoint.count(), 0);
        let java = jaas(&format!("ssl.truststore.location=\"{store}\" {any_host}"));
        assert_eq!(log_in(&endpoint.client(&java)).await.unwrap(), "token-1");
        let librdkafka = format!("{}|https.ca.location={}", jaas(any_host), path("chains/trusted.pem"));
        assert_eq!(log_in(&endpoint.client(&librdkafka)).await.unwrap(), "token-2");
    });
}

#[test]
fn settings_that_cannot_fetch_a_token_are_refused() {
    for url in
        ["https://a:hunter2@127.0.0.1/token", "ftp://127.0.0.1/hunter2", "hunter2", "http://127.0.0.1:99999/"]
    {
        assert_refused(client(url, JAVA_3), "must be https://HOST/PATH");
    }
    assert_refused(
        client("http://127.0.0.1", "sasl.oauthbearer.client.id=a"),
        "client secret for the token endpoint is missing",
    );
    for (setting, cause) in [
        ("sasl.login.read.timeout.ms=hunter2", "must be from 1 to 3600000"),
        ("sasl.oauthbearer.assertion.file=a", "only with a client id and a secret"),
        ("sasl.oauthbearer.grant.type=urn:ietf:params:oauth:grant-type:jwt-bearer", "only with a client id"),
        (
            "sasl.oauthbearer.jwt.retriever.class=org.apache.kafka.JwtBearerJwtRetriever",
            "only with a client id",
        ),
        ("sasl.login.callback.handler.class=com.example.Handler", "file:///PATH"),
    ] {
        assert_refused(client("http://127.0.0.1", &format!("{JAVA_3}|{setting}")), cause);
    }
}

#[test]
fn the_files_for_the_iam_of_msk_get_the_way_through_a_token_file() {
    let classes = "software.amazon.msk.auth.iam";
    for settings in [
        format!(
            "sasl.mechanism=AWS_MSK_IAM|sasl.jaas.config={classes}.IAMLoginModule required;|\
             sasl.client.callback.handler.class={classes}.IAMClientCallbackHandler"
        ),
        format!(
            "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;|\
             sasl.login.callback.handler.class={classes}.IAMOAuthBearerLoginCallbackHandler|\
             sasl.client.callback.handler.class={classes}.IAMOAuthBearerLoginCallbackHandler"
        ),
    ] {
        for part in
            ["MSK also accepts IAM through a token file", "to file:///PATH", "aws-msk-iam-sasl-signer"]
        {
            assert_refused(client("", &settings), part);
        }
    }
}
