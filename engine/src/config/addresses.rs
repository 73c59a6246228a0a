//! How many connections each address may have (`max.connections.per.ip` and its overrides).
//!
//! With 0 for everybody and a number for some, a process talks to those only: what Kafka has for controllers whose port
//! others can reach, too.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use super::ConfigError;
use super::typed::Lookup;

const PER_ADDRESS: &str = "max.connections.per.ip";
const OVERRIDES: &str = "max.connections.per.ip.overrides";

/// The limits of one process.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AddressLimits {
    most: usize,
    overrides: BTreeMap<IpAddr, usize>,
}

impl AddressLimits {
    pub(super) fn read(lookup: &Lookup<'_>) -> Result<AddressLimits, ConfigError> {
        let invalid = |name: &str, problem: String| ConfigError::Invalid {
            name: name.to_owned(),
            value: lookup.word(name),
            problem,
        };
        let mut overrides = BTreeMap::new();
        let text = lookup.word(OVERRIDES);
        for given in text.split(',').map(str::trim).filter(|given| !given.is_empty()) {
            let (address, most) = parse_override(given).ok_or_else(|| invalid(OVERRIDES, expected(given)))?;
            overrides.insert(address, most);
        }
        let most = lookup.count(PER_ADDRESS);
        if most == 0 && overrides.is_empty() {
            return Err(invalid(
                PER_ADDRESS,
                format!("no client could connect; list the allowed hosts in {OVERRIDES}"),
            ));
        }
        Ok(AddressLimits { most, overrides })
    }

    /// How many connections this address may have.
    #[must_use]
    pub fn of(&self, address: IpAddr) -> usize {
        self.overrides.get(&canonical(address)).copied().unwrap_or(self.most)
    }
}

/// One form for each address, and one address for this machine: its own name may be 127.0.1.1.
fn canonical(address: IpAddr) -> IpAddr {
    let address = address.to_canonical();
    if address.is_loopback() { Ipv4Addr::LOCALHOST.into() } else { address }
}

fn expected(given: &str) -> String {
    format!("`{given}` is not address:number, like 10.0.0.7:100")
}

fn parse_override(given: &str) -> Option<(IpAddr, usize)> {
    let (address, most) = given.rsplit_once(':')?;
    let address = address.trim().trim_start_matches('[').trim_end_matches(']');
    Some((canonical(address.parse::<IpAddr>().ok()?), most.trim().parse().ok()?))
}

#[cfg(test)]
mod tests {
    use crate::config::{BrokerConfig, ConfigError, Properties};

    fn config(per_address: &str, overrides: &str) -> Result<BrokerConfig, Vec<ConfigError>> {
        let given = [(super::PER_ADDRESS, per_address), (super::OVERRIDES, overrides)];
        let given: Properties = given.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        BrokerConfig::from_properties(&given)
    }

    #[test]
    fn an_override_counts_for_its_address_however_it_is_written() {
        let limits = config("0", "10.0.0.7:100, [::1]:3,fe80::1:4").expect("right").connections_per_address;
        let of = |address: &str| limits.of(address.parse().expect("an address"));
        assert_eq!([of("10.0.0.7"), of("::ffff:10.0.0.7"), of("127.0.1.1"), of("fe80::1")], [100, 100, 3, 4]);
        assert_eq!(of("10.0.0.8"), 0);
    }

    #[test]
    fn what_shuts_everybody_out_or_cannot_be_read_is_refused() {
        for (per_address, overrides) in [("0", ""), ("5", "a:1"), ("5", "10.0.0.7"), ("5", "10.0.0.7:x")] {
            let errors = config(per_address, overrides).expect_err("wrong");
            assert!(matches!(errors.as_slice(), [ConfigError::Invalid { .. }]), "{errors:?}");
        }
    }
}
