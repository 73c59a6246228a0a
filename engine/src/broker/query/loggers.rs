//! The loggers of this broker, as resources with settings (KIP-412): there is one, with the level its process was started with.
//!
//! Loggers are no part of the metadata: the broker that is asked answers for its own. A request may name other resources
//! beside them, which are the controller's concern.

use crate::broker::Broker;
use crate::error::ErrorCode;
use crate::machine::{Effects, RequestContext};
use crate::message::{
    AlteredConfigs, ConfigChange, ConfigChanges, ConfigEntry, ConfigOperation, ConfigResourceType,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, Response,
};
use crate::metadata::described::Refusal;
use crate::time::Now;

/// Kafka's `LogLevelConfig`.
const LEVELS: [&str; 6] = ["FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"];

fn invalid<T>(problem: impl Into<String>) -> Result<T, Refusal> {
    Err((ErrorCode::InvalidRequest, problem.into()))
}

impl Broker {
    /// Answers for the loggers, and asks the controller for the rest.
    pub(in crate::broker) fn alter_with_loggers(
        &mut self,
        now: Now,
        context: RequestContext,
        request: IncrementalAlterConfigsRequest,
        effects: &mut Effects,
    ) {
        let IncrementalAlterConfigsRequest { resources, validate_only } = request;
        let (loggers, others): (Vec<ConfigChanges>, Vec<ConfigChanges>) = resources
            .into_iter()
            .partition(|changes| changes.resource.kind == ConfigResourceType::BrokerLogger);
        let resources: Vec<AlteredConfigs> =
            loggers.into_iter().map(|changes| self.alter_logger(changes)).collect();
        if others.is_empty() {
            return effects.respond(&context, IncrementalAlterConfigsResponse { resources }.into());
        }
        let request = IncrementalAlterConfigsRequest { resources: others, validate_only };
        self.forward_rest(now, context, request.into(), resources, effects);
    }

    fn alter_logger(&self, changes: ConfigChanges) -> AlteredConfigs {
        let ConfigChanges { resource, changes } = changes;
        let levels = self.described().logger_levels(&resource.name);
        let outcome = levels.and_then(|levels| changes.iter().try_for_each(|change| refuse(&levels, change)));
        let (error, error_message) = match outcome {
            Ok(()) => (ErrorCode::None, None),
            Err((error, message)) => (error, Some(message)),
        };
        AlteredConfigs { resource, error, error_message }
    }
}

/// Why a level cannot be changed: for Kafka's reasons, or because there is one log for all of the process.
fn refuse(
    levels: &[ConfigEntry],
    ConfigChange { name, operation, value }: &ConfigChange,
) -> Result<(), Refusal> {
    let exists = || levels.iter().any(|level| level.name == *name);
    let (ConfigOperation::Set | ConfigOperation::Delete) = operation else {
        return invalid("the level of a logger is set or deleted, and nothing else");
    };
    match value {
        None if *operation == ConfigOperation::Set => invalid(format!("no value for `{name}`")),
        _ if !exists() => Err((ErrorCode::InvalidConfig, format!("Logger {name} does not exist!"))),
        Some(level) if *operation == ConfigOperation::Set && !LEVELS.contains(&level.as_str()) => {
            Err((ErrorCode::InvalidConfig, format!("`{level}` is none of {}", LEVELS.join(", "))))
        }
        _ => invalid("the level of the log is given when the process starts (`--log-level`)"),
    }
}

/// Whether a request changes levels of loggers.
pub(in crate::broker) fn names_loggers(request: &IncrementalAlterConfigsRequest) -> bool {
    request.resources.iter().any(|changes| changes.resource.kind == ConfigResourceType::BrokerLogger)
}

/// The answer with what was answered for loggers in it.
pub(in crate::broker) fn with_loggers(response: Response, mut loggers: Vec<AlteredConfigs>) -> Response {
    match response {
        Response::IncrementalAlterConfigs(IncrementalAlterConfigsResponse { resources }) => {
            loggers.extend(resources);
            IncrementalAlterConfigsResponse { resources: loggers }.into()
        }
        other => other,
    }
}
