//! The account of impact: what every client went through, and how far each fault reached.

use maud::{Html, html};
use tribunal_results::artifact::{Account, ClientImpact, RunArtifact, Variant};
use tribunal_results::format;

use super::parts::{self, numbers, words};

/// With more clients, those of one kind share a row.
const CLIENTS_MAX: usize = 8;

/// One table of the clients of all variants, and a closed one of the faults.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let variants = &artifact.variants;
    html! {
        @if !variants.is_empty() {
            section aria-labelledby="impact" {
                h2 id="impact" { "Impact on clients" }
                p.muted {
                    "Counts cover all runs of a variant, and times are those of the worst run. A client is stopped if records "
                    "wait for it and it gets no further for a second or more, in at least one partition."
                }
                (clients(variants))
                @if variants.iter().any(|variant| !variant.figures.impact.faults.is_empty()) {
                    details { summary { "Extent and recovery of each fault" } (faults(variants)) }
                }
            }
        }
    }
}

fn time(nanos: u64) -> String {
    if nanos == 0 { "–".to_owned() } else { format::duration(nanos) }
}

/// The name of each row, and its clients as an account.
fn rows(account: &Account) -> Vec<(String, Account)> {
    let are_many = account.clients.len() > CLIENTS_MAX;
    let row = |clients: &[ClientImpact]| {
        let names: Vec<&str> = clients.iter().map(|client| client.name.as_str()).collect();
        (clients[0].kind.named(&names), Account { clients: clients.to_vec(), ..Account::default() })
    };
    let mut rows: Vec<_> =
        account.clients.chunk_by(|one, next| are_many && one.kind == next.kind).map(row).collect();
    rows.push(("all clients and partitions".to_owned(), account.clone()));
    rows
}

fn clients(variants: &[Variant]) -> Html {
    let accounts = || variants.iter().map(|variant| &variant.figures.impact.whole);
    // That nothing was lost or repeated is news. The other counts have a column if they happened.
    let counts = |account: &Account| {
        let all =
            account.harm().named().into_iter().chain([("left waiting", account.total(|it| it.waiting))]);
        all.collect::<Vec<_>>()
    };
    let has_column = |name: &str| {
        ["lost", "repeated"].contains(&name)
            || accounts().flat_map(counts).any(|(its, count)| its == name && count > 0)
    };
    let shown: Vec<&str> = counts(&Account::default())
        .into_iter()
        .map(|(name, _)| name)
        .filter(|name| has_column(name))
        .collect();
    let has_trouble = accounts().any(|account| account.trouble().is_some());
    let mut columns = vec![words("Records of")];
    columns.extend(shown.iter().copied().chain(["longest stop"]).map(numbers));
    columns.extend(has_trouble.then(|| words("at worst")));
    let body = html! {
        @for variant in variants {
            tbody data-variant=(variant.label) {
                @if !variant.label.is_empty() { tr { th scope="rowgroup" colspan=(columns.len()) { b { (variant.label) } } } }
                @for (name, account) in &rows(&variant.figures.impact.whole) {
                    tr {
                        th scope="row" { (name) }
                        @for (its, count) in counts(account) {
                            @if its == "lost" && count == 0 && variant.is_loss_unknown() { td.number { "unknown" } }
                            @else if shown.contains(&its) { td.number { (format::count(count)) } }
                        }
                        td.number { (time(account.longest_stop())) }
                        @if has_trouble { td { (account.trouble().unwrap_or("–")) } }
                    }
                }
            }
        }
    };
    parts::table("figures impact untitled", "What each client went through", &columns, &body)
}

fn faults(variants: &[Variant]) -> Html {
    let body = html! {
        @for variant in variants {
            tbody {
                @for (fault, account) in &variant.figures.impact.faults {
                    tr {
                        th scope="row" { code { (fault) } }
                        td { (parts::variant_name(variant)) }
                        td.number {
                            @if account.cluster.partitions == 0 { "–" }
                            @else { (format::count(account.cluster.stopped)) " of " (format::count(account.cluster.partitions)) }
                        }
                        td.number { (time(account.longest_stop())) }
                        td.number { (account.recovery_ns.map_or_else(|| "unknown".to_owned(), format::duration)) }
                    }
                }
            }
        }
    };
    let columns = [
        words("Fault"),
        words("Variant"),
        numbers("partitions stopped"),
        numbers("longest stop"),
        numbers("recovered after"),
    ];
    let caption = "Recovery lasts from the start of a fault until it has ended, every ISR is complete and every client has caught up";
    parts::table("", caption, &columns, &body)
}
