//! Whom the HTTP ports admit: the control port, the schema registry and the metrics.

use std::net::IpAddr;

use subtle::ConstantTimeEq as _;

/// What a port requires of a request. No port admits a web page.
#[derive(Clone)]
pub struct Admission {
    /// The port's host name, besides `localhost` and any IP address. None if its clients may use any name.
    pub host: Option<String>,
    /// If set, a request needs the header `Authorization: Bearer TOKEN`.
    pub token: Option<String>,
}

/// Why a request is not admitted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Refusal {
    /// The status code of the response.
    pub status: u16,
    /// The cause and the way out, for a person.
    pub message: String,
}

impl Admission {
    /// Decides about a request. `header` gives the value of a header by its name in lowercase.
    ///
    /// # Errors
    /// If it may come from a web page, or lacks the token.
    pub fn check<'a>(&self, header: impl Fn(&str) -> Option<&'a [u8]>) -> Result<(), Refusal> {
        let text = |name| str::from_utf8(header(name).unwrap_or_default()).unwrap_or_default();
        let refuse = |status, message: &str| Err(Refusal { status, message: message.to_owned() });
        // Browsers add these headers.
        if header("origin").is_some() || header("sec-fetch-site").is_some_and(|site| site != b"none") {
            return refuse(403, "requests from web pages are refused; send no Origin header");
        }
        // A page that has pointed its own name at this port has that name as the host.
        if let Some(own) = self.host.as_deref().filter(|own| !is_own(text("host"), own)) {
            return refuse(
                403,
                &format!(
                    "requests for another host are refused, because a web page may send them; use {own} as the host"
                ),
            );
        }
        let Some(token) = &self.token else { return Ok(()) };
        match text("authorization").split_once(' ') {
            Some((scheme, sent))
                if scheme.eq_ignore_ascii_case("bearer")
                    && sent.trim().as_bytes().ct_eq(token.as_bytes()).into() =>
            {
                Ok(())
            }
            _ => refuse(
                401,
                "this port needs the token of its secured cluster; send the header that is in the file control.header, in the \
                 directory of --secure",
            ),
        }
    }
}

/// Whether the header `Host` has an IP address, `localhost` or the name `own`.
fn is_own(host: &str, own: &str) -> bool {
    let name = host.trim_end_matches(|one: char| one.is_ascii_digit()).strip_suffix(':').unwrap_or(host);
    let name = name.trim_matches(['[', ']']);
    name.parse::<IpAddr>().is_ok() || ["localhost", own].iter().any(|known| known.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(admission: &Admission, headers: &str) -> u16 {
        let header = |name: &str| {
            headers.split('|').find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).map(str::as_bytes)
        };
        admission.check(header).map_or_else(|refusal| refusal.status, |()| 200)
    }

    #[test]
    fn a_port_admits_its_own_names_and_no_web_page() {
        let named = Admission { host: Some("kafka-1".to_owned()), token: None };
        let open = Admission { host: None, token: None };
        for (headers, expected) in [
            ("host: localhost:9404", [200, 200]),
            ("host: KAFKA-1", [200, 200]),
            ("host: 127.0.0.1", [200, 200]),
            ("host: [::1]:9404|sec-fetch-site: none", [200, 200]),
            ("host: shop.example:9404", [403, 200]),
            ("host: 127.0.0.1.shop.example", [403, 200]),
            ("", [403, 200]),
            ("host: localhost|origin: null", [403, 403]),
            ("host: localhost|sec-fetch-site: cross-site", [403, 403]),
        ] {
            assert_eq!([&named, &open].map(|admission| status(admission, headers)), expected, "{headers}");
        }
    }

    #[test]
    fn only_the_whole_token_is_admitted() {
        let admission = Admission { host: None, token: Some("abc".to_owned()) };
        let sent = ["Bearer abc", "bearer  abc", "Bearer ab", "Bearer abcd", "Bearer ", "Basic abc", "abc"];
        let statuses = sent.map(|value| status(&admission, &format!("authorization: {value}")));
        assert_eq!(statuses, [200, 200, 401, 401, 401, 401, 401]);
        assert_eq!(status(&admission, ""), 401);
    }
}
