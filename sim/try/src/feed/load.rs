//! What drives a service that reads no topic: a command or an HTTP request for each record.

use std::time::Duration;

use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, Uri};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tribunal_stage::{Stage, spawn, within};

use super::template::Template;
use crate::command;
use crate::log::Log;

/// So many commands or requests of a load run at once.
pub const CALLS_MAX: usize = 8;
/// The time that each has.
pub const CALL_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
struct Http {
    method: String,
    url: Template,
    headers: Vec<(String, Template)>,
    body: Template,
}

impl Http {
    /// With the address to send it to.
    fn fill(&self, number: u32) -> Result<(String, Request<String>), String> {
        let Http { method, url, headers, body } = self;
        let url = url.text(number).parse::<Uri>().ok().filter(|url| url.scheme_str() == Some("http"));
        let Some((url, host)) = url
            .as_ref()
            .and_then(|url| Some((url, url.authority()?)))
            .filter(|(_, host)| !host.as_str().contains('@'))
        else {
            return Err("a request needs an http:// address without a user; for others, use a command such as `curl -f`".to_owned());
        };
        let body = body.text(number);
        let mut request = Request::builder()
            .method(method.as_str())
            .uri(url.path_and_query().map_or("/", |path| path.as_str()));
        let usual = [
            Some((HOST, host.as_str())),
            body.starts_with(['{', '[']).then_some((CONTENT_TYPE, "application/json")),
        ];
        for (name, value) in usual.into_iter().flatten() {
            if !headers.iter().any(|(given, _)| given.eq_ignore_ascii_case(name.as_str())) {
                request = request.header(name, value);
            }
        }
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(name, value.text(number)));
        let address = format!("{}:{}", host.host(), host.port_u16().unwrap_or(80));
        request.body(body).map(|request| (address, request)).map_err(|error| error.to_string())
    }
}

#[derive(Clone, Debug)]
enum Call {
    Command(Template),
    Request(Http),
}

/// `--load`.
#[derive(Clone, Debug)]
pub struct Load {
    /// From one record to the next.
    pub interval: Duration,
    call: Call,
}

impl Load {
    /// From a shell command, or from `METHOD URL BODY` and its headers.
    ///
    /// # Errors
    /// If it has no placeholder for the number, or the request is not valid.
    pub fn new(text: &str, headers: &[(String, String)]) -> Result<Load, String> {
        let template = |text: &str| Template::new(text.as_bytes());
        let headers: Vec<(String, Template)> =
            headers.iter().map(|(name, value)| (name.clone(), template(value))).collect();
        if !template(text).has_number() && !headers.iter().any(|(_, value)| value.has_number()) {
            return Err(
                "it needs ${n} or ${uuid} where the id of a record goes; in a shell, put it in single quotes"
                    .to_owned(),
            );
        }
        let (method, rest) = text.trim().split_once(char::is_whitespace).unwrap_or_default();
        let (url, body) = rest.trim().split_once(char::is_whitespace).unwrap_or((rest.trim(), ""));
        let call = match method.bytes().all(|byte| byte.is_ascii_uppercase()) && url.contains("://") {
            true => {
                let http = Http {
                    method: method.to_owned(),
                    url: template(url),
                    headers,
                    body: template(body.trim()),
                };
                http.fill(1).map(|_| Call::Request(http))?
            }
            false if headers.is_empty() => Call::Command(template(text)),
            false => {
                return Err(
                    "only an HTTP request has headers, as in 'POST http://127.0.0.1:8080/orders BODY'"
                        .to_owned(),
                );
            }
        };
        Ok(Load { interval: Duration::from_millis(50), call })
    }

    /// What `--check` is told of a record.
    pub(crate) fn value(&self, number: u32) -> Vec<u8> {
        match &self.call {
            Call::Command(_) => number.to_string().into_bytes(),
            Call::Request(http) => http.body.fill(number),
        }
    }

    /// `Ok` if the service has confirmed the record.
    pub(crate) async fn call(&self, stage: &Stage, number: u32, log: &Log) -> Result<(), String> {
        let (address, request) = match &self.call {
            Call::Request(http) => http.fill(number)?,
            Call::Command(line) => {
                let done = command::run(stage, command::shell(&line.text(number)), CALL_MAX)
                    .await
                    .map_err(|error| error.to_string())?;
                return if done.status.success() { Ok(()) } else { Err(done.failure("--load", log.clone())) };
            }
        };
        let exchange = async {
            let stream = TcpStream::connect(&address).await?;
            let (mut sender, connection) =
                hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
            // The request reports what goes wrong.
            spawn(async move { _ = connection.await });
            Ok::<_, Box<dyn std::error::Error>>(sender.send_request(request).await?.status())
        };
        match within(CALL_MAX, exchange).await {
            Some(Ok(status)) if status.is_success() => Ok(()),
            Some(Ok(status)) => Err(format!("{address} responded with {status}")),
            Some(Err(error)) => Err(format!("{address}: {error}")),
            None => Err(format!("{address} did not respond within {} s", CALL_MAX.as_secs())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_told_from_a_command() {
        let load = Load::new(r#"POST http://localhost:81/orders?n=${n} {"id": "o-${n}"}"#, &[]).unwrap();
        let Call::Request(http) = load.call else { panic!("a request") };
        let (address, request) = http.fill(7).unwrap();
        assert_eq!((address.as_str(), request.uri().to_string().as_str()), ("localhost:81", "/orders?n=7"));
        assert_eq!(
            (request.body().as_str(), request.headers()[CONTENT_TYPE].as_bytes()),
            (r#"{"id": "o-7"}"#, &b"application/json"[..])
        );
        assert!(matches!(Load::new("curl http://localhost/${n}", &[]).unwrap().call, Call::Command(_)));
        assert!(Load::new("POST http://localhost/orders", &[]).unwrap_err().contains("${n}"));
        assert!(!Load::new("POST http://u:secret@localhost/${n}", &[]).unwrap_err().contains("secret"));
    }
}
