//! Nodes that disagree about authorization do not work together.
//!
//! A broker decides some requests and the controller others, so the most permissive node would decide for the whole cluster. Each
//! connection between served nodes therefore begins with an introduction, and the caller sends nothing more unless the two agree.

use std::collections::BTreeSet;

use crate::config::BrokerConfig;
use crate::config::access::Authorizer;
use crate::event::Event;
use crate::machine::Effects;
use crate::message::{Agreement, Introduction};

/// A name that the caller has sent is cut to so many characters in a message.
const NAME_CHARACTERS_MAX: usize = 200;

/// The response of the node with this name to an introduction, which a client does not send. A difference is also logged here.
pub(crate) fn answer(
    config: &BrokerConfig,
    name: impl FnOnce() -> String,
    caller: &Introduction,
    effects: &mut Effects,
) -> Agreement {
    if caller.node.is_empty() {
        return Agreement::default();
    }
    let own = Authorizer::introduction(config.authorizer(), name());
    let difference = difference(caller, &own).map(|difference| {
        format!(
            "{} and {} disagree about authorization, so they do not work together: {difference}. Give every node the same \
             `authorizer.class.name`, `super.users` and `allow.everyone.if.no.acl.found`, and restart the nodes whose settings \
             you change",
            shown(&caller.node),
            own.node
        )
    });
    difference.iter().for_each(|cause| effects.note(Event::PeerRefused { cause: cause.clone() }));
    Agreement { is_compared: true, difference: difference.unwrap_or_default() }
}

fn shown(name: &str) -> String {
    name.chars().take(NAME_CHARACTERS_MAX).map(|one| if one.is_control() { '?' } else { one }).collect()
}

/// The first setting that differs. Any user can ask, so this never names a super user that the caller has not named.
fn difference(caller: &Introduction, own: &Introduction) -> Option<String> {
    let only = |what: &str, is_of_caller: bool| {
        let (with, without) = if is_of_caller { (caller, own) } else { (own, caller) };
        format!("{what} on {}, but not on {}", shown(&with.node), shown(&without.node))
    };
    let [theirs, ours] = [caller, own].map(|node| node.super_users.iter().collect::<BTreeSet<_>>());
    if caller.has_authorizer != own.has_authorizer {
        Some(only("`authorizer.class.name` is set", caller.has_authorizer))
    } else if caller.allows_without_acl != own.allows_without_acl {
        Some(only("`allow.everyone.if.no.acl.found` is true", caller.allows_without_acl))
    } else if let Some(user) = theirs.difference(&ours).next() {
        Some(only(&format!("User:{} is in `super.users`", shown(user)), true))
    } else {
        (theirs != ours).then(|| only("a further user is in `super.users`", false))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_of_the_authorizer_must_be_the_same_in_both_directions() {
        let authorizer = |users: &[&str], allows_without_acl| {
            let super_users = users.iter().map(|user| (*user).to_owned()).collect();
            Some(Authorizer { super_users, allows_without_acl })
        };
        let compared = |broker: &Option<Authorizer>, controller: &Option<Authorizer>| {
            let introduction =
                |of: &Option<_>, name: &str| Authorizer::introduction(of.as_ref(), name.to_owned());
            difference(&introduction(broker, "broker-1"), &introduction(controller, "controller-9"))
        };
        let (none, strict) = (None, authorizer(&["node"], false));
        let (open, wider) = (authorizer(&["node"], true), authorizer(&["node", "ann\n"], false));
        for same in [&none, &strict, &open, &wider] {
            assert_eq!(compared(same, same), None);
        }
        let (at_broker, at_controller) =
            ("on broker-1, but not on controller-9", "on controller-9, but not on broker-1");
        for (broker, controller, what, place) in [
            (&strict, &none, "`authorizer.class.name` is set", at_broker),
            (&none, &authorizer(&[], false), "`authorizer.class.name` is set", at_controller),
            (&open, &strict, "`allow.everyone.if.no.acl.found` is true", at_broker),
            (&strict, &open, "`allow.everyone.if.no.acl.found` is true", at_controller),
            (&wider, &strict, "User:ann? is in `super.users`", at_broker),
            (&strict, &wider, "a further user is in `super.users`", at_controller),
        ] {
            assert_eq!(compared(broker, controller), Some(format!("{what} {place}")));
        }
    }
}
