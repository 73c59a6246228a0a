//! Faults by request: `refuse`, `delay` and `drop-response`.

use tribunal_engine::error::ErrorCode;

use super::action::targets;
use super::refer::Names;
use crate::action::Action;
use crate::diagnostic::{Sink, TextProblem, list, suggest};
use crate::limits::TIMES_MAX;
use crate::read::Section;
use crate::request_fault::{APIS, Api, RequestFault, RequestFaultKind};
use crate::target::{Target, TargetExpr};
use crate::tree::shorten;
use crate::{codes, units};

/// Requests get an error.
pub(crate) fn refuse(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let apis = apis(sink, section);
    let error = apis.as_ref().and_then(|apis| error(sink, section, apis));
    fault(sink, section, names, apis, error.map(RequestFaultKind::Refuse))
}

/// Requests are handled later.
pub(crate) fn delay(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    if section.entry("by").is_none() {
        section.missing(sink, "by", "by = \"200ms..2s\"");
    }
    let (apis, by) = (apis(sink, section), section.distribution(sink, "by"));
    fault(sink, section, names, apis, by.map(RequestFaultKind::Delay))
}

/// Requests get no response.
pub(crate) fn drop_response(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let apis = apis(sink, section);
    fault(sink, section, names, apis, Some(RequestFaultKind::DropResponse))
}

fn fault(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    apis: Option<Vec<&'static Api>>,
    kind: Option<RequestFaultKind>,
) -> Option<(Action, TargetExpr)> {
    let brokers = machines(sink, section, names, "target", false);
    let clients = machines(sink, section, names, "client", true);
    let topic = section.text(sink, "topic").and_then(|(name, node)| {
        if let Some(api) = apis.iter().flatten().find(|api| !api.has_topics) {
            let problem =
                TextProblem::new(codes::BAD_FAULT, 0..0, format!("a {} request names no topic", api.name()));
            sink.push(node.span, problem.label("does not apply").help("choose its senders with `client`"));
        }
        Some(names.topic(sink, node, name)?.name.clone())
    });
    let share = section.quantity(sink, "share", "a percentage", ["%", "%"], units::share).unwrap_or(1.0);
    let requests = section.integer(sink, "requests", 1, TIMES_MAX).and_then(|count| count.try_into().ok());
    let apis = apis?.into_iter().map(|api| api.key).collect();
    let brokers = Some(brokers?)
        .filter(|brokers| !brokers.0.is_empty())
        .unwrap_or_else(|| TargetExpr(vec![Target::AllBrokers]));
    Some((
        Action::Requests(RequestFault { kind: kind?, apis, clients: clients?, topic, share, requests }),
        brokers,
    ))
}

/// The clients or the brokers of a key; none without it.
fn machines(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
    key: &str,
    are_clients: bool,
) -> Option<TargetExpr> {
    if section.entry(key).is_none() {
        return Some(TargetExpr::default());
    }
    let found = targets(sink, section, names, key)?;
    let fits = |target: &Target| match target.base() {
        Target::Rack(_) | Target::Site(_) => true,
        Target::Rest | Target::Link(..) | Target::Disk(_) => false,
        target => target.is_client() == are_clients,
    };
    if let Some((target, node)) = found.iter().find(|(target, _)| !fits(target)) {
        let wanted = if are_clients { "client" } else { "broker" };
        let problem = TextProblem::new(codes::BAD_TARGET, 0..0, format!("`{target}` is not a {wanted}"))
            .label(format!("not a {wanted}"));
        sink.push(
            node.span,
            problem.help("`client` names who sends the requests, and `target` the brokers that get them"),
        );
        return None;
    }
    Some(TargetExpr(found.into_iter().map(|(target, _)| target).collect()))
}

/// `api`: one name, or a list.
fn apis(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Vec<&'static Api>> {
    let Some(node) = section.node("api").filter(|node| node.array().is_none_or(|list| !list.is_empty()))
    else {
        section.missing(sink, "api", "api = \"Produce\"");
        return None;
    };
    let known: Vec<String> = APIS.iter().map(Api::name).collect();
    let nodes = node.array().unwrap_or(std::slice::from_ref(node)).iter();
    let apis: Vec<Option<&Api>> = nodes
        .map(|node| {
            let Some(name) = node.text() else {
                sink.wrong_type(node, &section.path_of("api"), "the name of an API, or a list of them");
                return None;
            };
            let api = APIS.iter().find(|api| api.name() == name);
            if api.is_none() {
                let problem = TextProblem::new(
                    codes::UNKNOWN_WORD,
                    0..0,
                    format!("`{}` is not an API that a fault can affect", shorten(name)),
                );
                sink.push(
                    node.span,
                    problem.label("unknown API").help(suggest(name, known.iter().map(String::as_str))),
                );
            }
            api
        })
        .collect();
    apis.into_iter().collect()
}

/// `error`, if each of the APIs can get it; `Some(None)` without the key.
fn error(sink: &mut Sink<'_>, section: &Section<'_>, apis: &[&Api]) -> Option<Option<ErrorCode>> {
    if let Some((api, node)) = apis.iter().find(|api| api.errors.is_empty()).zip(section.node("api")) {
        let problem = TextProblem::new(
            codes::BAD_FAULT,
            0..0,
            format!("Kafka does not refuse a {} request", api.name()),
        );
        sink.push(node.span, problem.label("has no error").help("use `delay` or `drop-response`"));
        return None;
    }
    if section.entry("error").is_none() {
        return Some(None);
    }
    let (name, node) = section.text(sink, "error")?;
    let error_of = |api: &Api| api.errors.iter().copied().find(|error| error.name() == name);
    let Some(api) = apis.iter().find(|api| error_of(api).is_none()) else { return Some(error_of(apis[0])) };
    let message =
        format!("`{}` is not an error with which a {} request can be refused", shorten(name), api.name());
    let help =
        format!("Kafka can return these at any time: {}", list(api.errors.iter().map(|error| error.name())));
    sink.push(
        node.span,
        TextProblem::new(codes::UNKNOWN_WORD, 0..0, message).label("not available for this API").help(help),
    );
    None
}
