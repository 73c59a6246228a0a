//! The names of security settings. A misspelt one would leave a listener more open than its file says, so it is refused.

use tribunal_engine::config::Scope;
use tribunal_engine::config::kafka::{SETTINGS, setting};
use tribunal_engine::config::nearest::{is_slip, nearest};

use super::properties::{Problem, ServerProperties};

pub(super) const AUTHORIZER: &str = "authorizer.class.name";
pub(super) const SUPER_USERS: &str = "super.users";
pub(super) const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// Those that begin with neither `ssl.` nor `sasl.`.
const OTHERS: [&str; 6] = [
    AUTHORIZER,
    SUPER_USERS,
    ALLOW_EVERYONE,
    "connection.failed.authentication.delay.ms",
    "connections.max.reauth.ms",
    "principal.builder.class",
];
const MECHANISMS: [&str; 5] = ["plain.", "scram-sha-256.", "scram-sha-512.", "oauthbearer.", "gssapi."];

/// The listener in a name's prefix, and the name without the prefixes of a listener and a mechanism.
fn parts(name: &str) -> (Option<&str>, &str) {
    let Some((listener, own)) = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'))
    else {
        return (None, name);
    };
    let of_mechanism = MECHANISMS.iter().find_map(|mechanism| own.strip_prefix(mechanism));
    (Some(listener), of_mechanism.filter(|base| !base.starts_with("ssl.")).unwrap_or(own))
}

/// Whether a setting is about TLS, SASL or the authorizer, with or without the prefixes of a listener and a mechanism.
#[must_use]
pub fn is_setting(name: &str) -> bool {
    let name = name.to_lowercase();
    let (_, base) = parts(&name);
    let has = |word: &str| {
        base.starts_with(word) || name.starts_with("listener") && name.contains(&format!(".{word}"))
    };
    has("ssl.") || has("sasl.") || OTHERS.contains(&base)
}

/// Names that were probably meant as one of [`OTHERS`].
pub(super) fn misspelt(properties: &ServerProperties) -> Vec<Problem> {
    let problems = properties.iter().filter_map(|(name, given)| {
        let (_, base) = parts(name);
        let dotted = base.to_lowercase().replace('_', ".");
        let dotted = dotted.trim_start_matches("kafka.");
        let is_meant = |known: &&str| {
            is_slip(dotted, known) || known.rsplit_once('.').is_some_and(|(start, _)| start == dotted)
        };
        let meant = OTHERS.into_iter().find(is_meant).filter(|meant| *meant != base)?;
        Some(
            Problem::new(&given.origin, format!("unknown broker setting `{name}`"))
                .help(format!("did you mean `{meant}`?")),
        )
    });
    problems.collect()
}

/// Security settings that Kafka does not have, or that are for none of these listeners.
pub(super) fn unknown(properties: &ServerProperties, listeners: &[&str]) -> Vec<Problem> {
    let problems = properties.iter().filter(|(name, _)| is_setting(name)).filter_map(|(name, given)| {
        let lower = name.to_lowercase();
        let (listener, base) = parts(&lower);
        let help = if listener
            .is_some_and(|name| !listeners.iter().any(|known| known.eq_ignore_ascii_case(name)))
        {
            "no listener has this name; correct it, or remove the setting".to_owned()
        } else if setting(Scope::Broker, base).is_some() || OTHERS.contains(&base) {
            return None;
        } else {
            let known = SETTINGS.iter().filter(|known| known.scope == Scope::Broker).map(|known| known.name);
            nearest(base, known).map_or_else(
                || "check its spelling, or remove it".to_owned(),
                |near| format!("did you mean `{near}`?"),
            )
        };
        Some(Problem::new(&given.origin, format!("unknown security setting `{name}`")).help(help))
    });
    problems.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_refused(name: &str) -> bool {
        let mut properties = ServerProperties::default();
        properties.add_flag(&format!("{name}=x")).unwrap();
        !misspelt(&properties).is_empty() || !unknown(&properties, &["CLIENT"]).is_empty()
    }

    #[test]
    fn a_name_that_would_be_ignored_is_refused() {
        let wrong = "ssl.client.authentication listener.name.client.ssl.client.auht listener.name.clients.ssl.client.auth \
            sasl.oauthbearer.expected.isuer authoriser.class.name authorizer.class Authorizer.Class.Name KAFKA_AUTHORIZER_CLASS_NAME \
            listeners.name.client.ssl.client.auth listener.client.ssl.client.auth super.user connections.max.reauth \
            listener.name.client.plain.ssl.client.auth listener.name.client.scram.sasl.jaas.config";
        let right = "ssl.client.auth listener.name.CLIENT.ssl.client.auth listener.name.client.SCRAM-SHA-512.sasl.jaas.config \
            listener.name.client.plain.connections.max.reauth.ms super.users listener.name.other.max.connections num.partitions \
            connections.max.idle.ms listener.security.protocol.map";
        assert_eq!(wrong.split(' ').filter(|name| !is_refused(name)).collect::<Vec<_>>(), [""; 0]);
        assert_eq!(right.split(' ').filter(|name| is_refused(name)).collect::<Vec<_>>(), [""; 0]);
    }
}
