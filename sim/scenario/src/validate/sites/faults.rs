//! In which site a fault acts: that of the tables that it names, or of a prefix as in `broker west:2`, or else the first.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{cannot_run, index_of};
use crate::action::Action;
use crate::diagnostic::Sink;
use crate::lexer::{Token, Tokens};
use crate::plan::{FaultPlan, Injection, MirrorPlan};
use crate::read::Section;
use crate::target::TargetExpr;
use crate::tree::{Kind, Node, Table};
use crate::validate::Site;

/// The keys that name machines, tables or partitions.
const NAMING: [&str; 6] = ["target", "side-a", "side-b", "client", "topic", "partition"];
const ON_LINKS: [&str; 3] = ["partition", "slow-link", "stall-connections"];

struct Finder<'a> {
    names: &'a [String],
    sites: &'a [Site],
    mirrors: &'a [MirrorPlan],
}

/// What the targets of one action mention.
#[derive(Default)]
struct Mentions {
    sites: BTreeSet<usize>,
    /// Something else than whole sites.
    has_machines: bool,
}

/// The file without the prefixes of sites, and the site of each fault.
pub(super) fn placed(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    names: &[String],
    sites: &[Site],
    mirrors: &[MirrorPlan],
) -> (Table, BTreeMap<String, usize>) {
    let (mut file, mut placed) = (top.table.clone(), BTreeMap::new());
    let finder = Finder { names, sites, mirrors };
    if let Some(Kind::Table(faults)) =
        file.get_mut("fault").map(|entry| &mut entry.node.kind).filter(|_| !names.is_empty())
    {
        for fault in &mut faults.entries {
            let found = finder.in_strikes(sink, &mut fault.node);
            if let [one, other, ..] = found.iter().map(|site| &names[*site]).collect::<Vec<_>>()[..] {
                let help = "write one fault for each site. Only `partition`, `slow-link` and `stall-connections` act between sites, and \
                    take whole ones: side-a = \"site east\"";
                cannot_run(
                    sink,
                    fault.key_span,
                    format!("`fault.{}` acts in both {one} and {other}", fault.key),
                    help,
                );
            }
            placed.extend(found.first().map(|site| (fault.key.clone(), *site)));
        }
    }
    (file, placed)
}

impl Finder<'_> {
    /// The sites of a fault, or of an entry of its `pick`.
    fn in_strikes(&self, sink: &mut Sink<'_>, node: &mut Node) -> BTreeSet<usize> {
        let Kind::Table(table) = &mut node.kind else { return BTreeSet::new() };
        let (mut mentions, mut picked) = (Mentions::default(), BTreeSet::new());
        for entry in &mut table.entries {
            let nodes = match &mut entry.node.kind {
                Kind::Array(nodes) => nodes.as_mut_slice(),
                _ => std::slice::from_mut(&mut entry.node),
            };
            for node in nodes {
                match entry.key.as_str() {
                    "pick" => picked.extend(self.in_strikes(sink, node)),
                    key if NAMING.contains(&key) => self.in_text(sink, node, key, &mut mentions),
                    _ => {}
                }
            }
        }
        let is_on_links = table
            .get("action")
            .and_then(|entry| entry.node.text())
            .is_some_and(|action| ON_LINKS.contains(&action));
        if mentions.has_machines || !is_on_links {
            picked.extend(mentions.sites);
        }
        picked
    }

    /// Replaces each prefix with spaces, so that everything else keeps its place for messages.
    fn in_text(&self, sink: &mut Sink<'_>, node: &mut Node, key: &str, mentions: &mut Mentions) {
        let Kind::Text { value, .. } = &mut node.kind else { return };
        let (mut tokens, mut prefixes) = (Tokens::new(value), Vec::<Range<usize>>::new());
        let (mut before, mut has_prefix) = (key, false);
        while let (at, Some(token)) = (tokens.here(), tokens.take()) {
            let Token::Word(word) = token else { continue };
            if tokens.accept(":") {
                mentions.sites.extend(index_of(sink, self.names, word, node.span));
                prefixes.push(at.start..tokens.taken_to());
                has_prefix = true;
                continue;
            }
            let kind = if tokens.peek() == Some(Token::Symbol("/")) { "topic" } else { before };
            if !std::mem::take(&mut has_prefix) {
                mentions.sites.extend(self.site_of(kind, word));
            }
            mentions.has_machines |= before != "site" && !["site", "link", "rest"].contains(&word);
            before = word;
        }
        prefixes
            .into_iter()
            .for_each(|prefix| value.replace_range(prefix.clone(), &" ".repeat(prefix.len())));
    }

    fn site_of(&self, kind: &str, name: &str) -> Option<usize> {
        let is_meant = |table: &str| match kind {
            "worker" => table == "connector",
            "connector" => false,
            "coordinator" | "transaction-coordinator" => ["producer", "consumer", "stream"].contains(&table),
            _ => table == kind,
        };
        let has = |Site { load, cluster, .. }: &Site| match kind {
            "topic" => load.topic_names.iter().any(|known| known == name),
            "rack" => {
                cluster.iter().flat_map(|cluster| &cluster.racks).any(|racks| racks.names().contains(&name))
            }
            _ => load.client_names.iter().any(|(table, known)| is_meant(table) && known == name),
        };
        match kind {
            "site" => self.names.iter().position(|known| known == name),
            "mirror" => self.mirrors.iter().find(|mirror| mirror.name == name).map(|mirror| mirror.site),
            _ => self.sites.iter().position(has),
        }
    }
}

/// A fault as a site's plan has it. `elsewhere` is the site in which it acts, if that is another one.
pub(super) fn as_seen(fault: &FaultPlan, elsewhere: Option<&str>) -> FaultPlan {
    let seen = |injection: &Injection| {
        let site = match (injection.action.between_sites(), elsewhere) {
            (Some(_), _) => None,
            (None, Some(site)) => Some(site.to_owned()),
            (None, None) => return injection.clone(),
        };
        let action = Action::Elsewhere { site, injection: Box::new(injection.clone()) };
        Injection { action, targets: TargetExpr::default(), config: Default::default(), ..injection.clone() }
    };
    FaultPlan { injections: fault.injections.iter().map(seen).collect(), ..fault.clone() }
}
