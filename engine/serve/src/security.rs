//! From a node's settings to its TLS, SASL and authorizer.

use tribunal_engine::config::Properties;
use tribunal_engine::config::access::Authorizer;
use tribunal_engine::config::secrets::shown;

use super::properties::{Origin, Problem, ServerProperties};
use super::providers;

pub(super) const AUTHORIZER: &str = "authorizer.class.name";
pub(super) const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
pub(super) const SUPER_USERS: &str = "super.users";
pub(super) const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// Whether a setting is about TLS, SASL or the authorizer, with or without the prefixes of a listener and a mechanism.
#[must_use]
pub fn is_setting(name: &str) -> bool {
    let own = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.')).map(|(_, own)| own);
    let name = own.unwrap_or(name);
    let others = [
        AUTHORIZER,
        SUPER_USERS,
        ALLOW_EVERYONE,
        "connection.failed.authentication.delay.ms",
        "connections.max.reauth.ms",
        "principal.builder.class",
    ];
    name.starts_with("ssl.")
        || name.starts_with("sasl.")
        || own.is_some() && name.contains(".sasl.")
        || others.contains(&name)
}

/// The security settings of a node. They can hold passwords, so this has no `Debug`.
pub(super) struct SecuritySettings {
    given: ServerProperties,
    pub(super) file: Properties,
}

impl SecuritySettings {
    /// Takes the settings with these names out of a node's, with the values of its config providers.
    pub(super) fn take(
        properties: &mut ServerProperties,
        is_taken: fn(&str) -> bool,
    ) -> Result<SecuritySettings, Vec<Problem>> {
        let names: Vec<String> = properties
            .iter()
            .map(|(name, _)| name)
            .filter(|name| is_taken(name))
            .map(str::to_owned)
            .collect();
        providers::resolve_where(properties, is_taken)?;
        let given = properties.clone();
        let file = names
            .into_iter()
            .filter_map(|name| properties.take(&name).map(|given| (name, given.value)))
            .collect();
        Ok(SecuritySettings { given, file })
    }

    /// What admin clients are told.
    pub(super) fn described(&self) -> impl Iterator<Item = (String, String)> {
        self.file.iter().map(|(name, value)| (name.clone(), shown(name, value).into_owned()))
    }

    /// A problem at the line of the first setting that its message names, preferably with the prefix of the listener.
    pub(super) fn problem(&self, listener: &str, message: String) -> Problem {
        let own = |name: &str| format!("listener.name.{}.{name}", listener.to_lowercase());
        let named = message.split('`').skip(1).step_by(2).flat_map(|name| [own(name), name.to_owned()]);
        let given = named.into_iter().find_map(|name| self.given.get(&name));
        Problem::new(&given.map_or_else(Origin::any_file, |given| given.origin.clone()), message)
    }

    pub(super) fn authorizer(&self) -> Result<Option<Authorizer>, Problem> {
        let get = |name: &str| self.file.get(name).map_or("", |value| value.trim());
        let refuse = |message: String, help: &str| self.problem("", message).help(help);
        match get(AUTHORIZER) {
            "" => return Ok(None),
            STANDARD_AUTHORIZER => {}
            _ => {
                let message =
                    format!("`{AUTHORIZER}` is not supported with this class: Java classes cannot be loaded");
                return Err(refuse(message, &format!("the only authorizer is {STANDARD_AUTHORIZER}")));
            }
        }
        let users = get(SUPER_USERS).split(';').map(str::trim).filter(|user| !user.is_empty());
        let super_users =
            users.map(|user| user.strip_prefix("User:").map(str::to_owned)).collect::<Option<_>>();
        let super_users = super_users.ok_or_else(|| {
            refuse(
                format!("`{SUPER_USERS}` has a principal that does not begin with User:"),
                "as in User:admin;User:broker",
            )
        })?;
        let allows_without_acl = match get(ALLOW_EVERYONE).to_lowercase().as_str() {
            "true" => true,
            "false" | "" => false,
            _ => return Err(refuse(format!("`{ALLOW_EVERYONE}` is not valid"), "expected true or false")),
        };
        Ok(Some(Authorizer { super_users, allows_without_acl }))
    }
}
