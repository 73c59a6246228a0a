//! From a node's settings to its TLS, SASL and authorizer.

use tribunal_engine::config::Properties;
use tribunal_engine::config::access::Authorizer;
use tribunal_engine::config::placeholders::Unprovided;
use tribunal_engine::config::secrets::shown;

use super::properties::{Origin, Problem, ServerProperties};
use super::providers;
use super::security_names::{ALLOW_EVERYONE, AUTHORIZER, SUPER_USERS};

pub(super) const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The security settings of a node. They can hold passwords, so this has no `Debug`.
pub(super) struct SecuritySettings {
    given: ServerProperties,
    pub(super) file: Properties,
}

impl SecuritySettings {
    /// Takes the settings with these names out of a node's, with the values of its config providers. Their names become lowercase.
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
        providers::resolve_where(properties, Unprovided::Refused, is_taken)?;
        let given = properties.clone();
        let file = names
            .iter()
            .filter_map(|name| Some((name.to_lowercase(), properties.take(name)?.value)))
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
            "" => {
                if !get(SUPER_USERS).is_empty() || !get(ALLOW_EVERYONE).is_empty() {
                    tracing::warn!("every user may do everything, because `{AUTHORIZER}` is not set");
                }
                return Ok(None);
            }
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
