//! Which settings are secrets, and how a text of settings looks without them.

use std::borrow::Cow;

use strsim::damerau_levenshtein;

/// What stands for a secret. It is a legal value of every setting that is one.
pub const HIDDEN: &str = "(hidden)";

/// What the names of settings contain whose values are secrets, without dots and the like: those of Kafka's type PASSWORD, and
/// what plugins and cloud services have.
const SECRETS: &[&str] = &[
    "accesskey",
    "accesstoken",
    "accountkey",
    "apikey",
    "authtoken",
    "authuserinfo",
    "bearertoken",
    "certificatechain",
    "confluentlicense",
    "connectionstring",
    "credentialsjson",
    "jaasconfig",
    "keypem",
    "keystorekey",
    "oauthbearerconfig",
    "passphrase",
    "passwd",
    "password",
    "refreshtoken",
    "secret",
    "truststorecertificates",
];

/// Whether nobody may see the value of a setting. A misspelt `password` is one, too.
#[must_use]
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let together: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let misspelt = |word: &str| word.len() > 5 && damerau_levenshtein(word, "password") <= 2;
    // Alone these are words of comments, and within a name they say what else it is about.
    let ending = words(&name).skip(1).last();
    SECRETS.iter().any(|secret| together.contains(secret))
        || words(&name).any(|word| word == "pwd" || misspelt(word))
        || ending.is_some_and(|word| ["pass", "token"].contains(&word))
}

/// Whether a comment speaks of a secret: then it may have one.
#[must_use]
pub fn may_tell(comment: &str) -> bool {
    comment.split(|c: char| !c.is_ascii_alphanumeric() && !['.', '-', '_'].contains(&c)).any(is_secret)
}

fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|c: char| !c.is_ascii_alphanumeric())
}

/// What people may see of a setting's value: nothing of a secret, and neither user nor query of an address.
#[must_use]
pub fn shown<'v>(name: &str, value: &'v str) -> Cow<'v, str> {
    if is_secret(name) { Cow::Borrowed(HIDDEN) } else { without_logins(value) }
}

/// Hides `user:password` and `key=...` in `scheme://user:password@host/path?key=...`.
fn without_logins(value: &str) -> Cow<'_, str> {
    let mut found = String::new();
    let mut rest = value;
    while let Some(start) = rest.find("://").map(|at| at + 3) {
        let (before, after) = rest.split_at(start);
        found.push_str(before);
        let end = after.find(['/', ',', ' ', '"', '\'', ';']).unwrap_or(after.len());
        rest = match after[..end].rfind('@') {
            Some(at) => {
                found.push_str(HIDDEN);
                &after[at..]
            }
            None => after,
        };
        let end = rest.find([',', ' ', '"', '\'']).unwrap_or(rest.len());
        if let Some(query) = rest[..end].find('?') {
            found.push_str(&rest[..=query]);
            found.push_str(HIDDEN);
            rest = &rest[end..];
        }
    }
    if found.is_empty() {
        return Cow::Borrowed(value);
    }
    found.push_str(rest);
    Cow::Owned(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_known_by_its_name_however_it_is_written() {
        for name in [
            "ssl.key.password",
            "KAFKA_SSL_KEY_PASSWORD",
            "listener.name.sasl_ssl.plain.sasl.jaas.config",
            "passwrod",
            "db.passwd",
            "azure.accountKey",
            "bearer.auth.token",
            "ssl.keystore.pwd",
            "DB_PASS",
            "vault.token",
        ] {
            assert!(is_secret(name), "{name}");
        }
        for name in ["acks", "key.serializer", "delegation.token.expiry.time.ms", "passed.on", "pass"] {
            assert!(!is_secret(name), "{name}");
        }
    }

    #[test]
    fn an_address_shows_no_user_and_no_query() {
        for (value, expected) in [
            ("http://ann:pw@registry:8081", "http://(hidden)@registry:8081"),
            ("http://a:b@one,http://two/x@y", "http://(hidden)@one,http://two/x@y"),
            (
                "https://a:b@one/?key=k&sig=s,http://two?k",
                "https://(hidden)@one/?(hidden),http://two?(hidden)",
            ),
            ("PLAINTEXT://:9092", "PLAINTEXT://:9092"),
        ] {
            assert_eq!(shown("schema.registry.url", value), expected);
            assert_eq!(shown("schema.registry.url", expected), expected, "once is enough");
        }
    }
}
