//! The cluster of a trial, and how the application reaches it.

use std::net::IpAddr;
use std::sync::Arc;

use tribunal_serve::{ClusterPlan, ServeError, ServerProperties};
use tribunal_stage::{Access, Address, Dependency, Options, Stage};
use tribunal_try::faults::TrialFile;

use super::Arguments;

const PORT_DEFAULT: u16 = 9092;
const HOST_BYTES_MAX: usize = 253;
/// Waits that only the brokers decide are shorter than in Kafka.
const SHORTENED: [(&str, &str); 8] = [
    ("group.initial.rebalance.delay.ms", "0"),
    ("broker.session.timeout.ms", "3000"),
    ("broker.heartbeat.interval.ms", "500"),
    ("group.consumer.min.heartbeat.interval.ms", "1000"),
    ("group.consumer.heartbeat.interval.ms", "1000"),
    ("group.consumer.min.session.timeout.ms", "6000"),
    ("group.consumer.session.timeout.ms", "6000"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"),
];

impl Arguments {
    fn cluster(&self, file: &TrialFile) -> Result<ClusterPlan, String> {
        let mut properties = ServerProperties::default();
        file.config
            .iter()
            .try_for_each(|setting| properties.add_flag(setting))
            .map_err(|problem| problem.to_string())?;
        let in_sync = file.brokers.min(2).to_string();
        let own = [
            ("min.insync.replicas", in_sync.as_str()),
            ("transaction.state.log.min.isr", &in_sync),
            ("offsets.topic.num.partitions", "4"),
            ("transaction.state.log.num.partitions", "4"),
        ];
        // A minimum in the file could exclude the shorter value.
        let has_minimum = |name: &str| {
            name.strip_prefix("group.consumer.")
                .is_some_and(|rest| properties.get(&format!("group.consumer.min.{rest}")).is_some())
        };
        let shortened: Vec<_> =
            SHORTENED.into_iter().filter(|(name, _)| !self.real_time && !has_minimum(name)).collect();
        for (name, value) in own.into_iter().chain(shortened) {
            properties.add_default("try", name, value);
        }
        ClusterPlan::new(file.brokers, None, 0, properties, true)
            .map_err(|problems| problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
    }

    fn address(&self) -> Result<Address, String> {
        let Some(host) = &self.advertise else { return Ok(Address::default()) };
        let is_name = (1..=HOST_BYTES_MAX).contains(&host.len())
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
        match (host.parse::<IpAddr>().ok(), self.listen) {
            (Some(own), _) if own.is_unspecified() => Err(format!(
                "no client can connect to {host}; give it to --listen, and advertise an address of this machine"
            )),
            (None, _) if !is_name => {
                Err("--advertise expects a host name or an IP address, without a port".to_owned())
            }
            (_, Some(listen)) | (Some(listen), None) => Ok(Address { listen, advertised: host.clone() }),
            (None, None) => Err(format!(
                "--advertise {host} is a name; add --listen IP, with the address that it stands for"
            )),
        }
    }

    fn access(&self, file: &TrialFile) -> Result<Access, String> {
        let user = |text: &String| {
            text.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
        };
        let users = self.secure.iter().filter(|text| !text.is_empty()).map(user).collect::<Option<Vec<_>>>();
        let users =
            users.ok_or("--secure expects USER:PASSWORD, or nothing; put the file of a trial before it")?;
        let of_file = file.dependencies.iter().map(|(name, address)| format!("{name}={address}"));
        let mut dependencies: Vec<Dependency> = Vec::new();
        for (index, text) in self.depends.iter().cloned().chain(of_file).enumerate() {
            let dependency: Dependency = text.parse().map_err(|why| format!("--depends: {why}"))?;
            if index < self.depends.len() || dependencies.iter().all(|other| other.name != dependency.name) {
                dependencies.push(dependency);
            }
        }
        Ok(Access {
            address: self.address()?,
            logins: (!self.secure.is_empty()).then_some(users),
            dependencies,
        })
    }

    /// Starts it, with a set of ports for each of `clients`.
    pub(super) async fn stage(
        &self,
        file: &TrialFile,
        clients: usize,
        tell: &mut impl FnMut(&str),
    ) -> Result<Stage, String> {
        let (plan, access) = (self.cluster(file)?, self.access(file)?);
        let options = |first_port| Options {
            first_port,
            clients,
            on_event: Arc::new(|_, _| {}),
            publish: None,
            access: access.clone(),
        };
        let started = match Stage::start(&plan, options(self.port.unwrap_or(PORT_DEFAULT))).await {
            Err(ServeError::Listen { endpoint, source })
                if self.port.is_none() && source.kind() == std::io::ErrorKind::AddrInUse =>
            {
                tell(&format!(
                    "warning: {endpoint} is in use. An application with that fixed address will connect to whatever is there"
                ));
                Stage::start(&plan, options(0)).await
            }
            started => started,
        };
        started.map_err(|error| error.to_string())
    }
}
