//! `[site.NAME]`: each site is read like a file of its own, with the tables that belong to it.

pub(crate) mod fail_over;
mod faults;
pub(super) mod mirror;
mod topics;
pub(super) mod wan;

use super::super::codes;
use super::super::diagnostic::{Sink, Span, TextProblem, suggest};
use super::super::include::lay_over;
use super::super::limits::SITES_MAX;
use super::super::plan::{Client, FaultPlan, Plan, RunSettings, Setting, Sites};
use super::super::read::Section;
use super::super::schema::{Key, Type};
use super::super::tree::{Entry, Kind, Node, Table, shorten};
use super::cluster::OF_SITE;
use super::load::Load;
use super::{Site, check_name, fault};

/// The key of the tables in [`PLACED`].
pub(super) const SITE: Key = Key::new("site", Type::TEXT, "The site that it is in; by default the first")
    .otherwise("the first site")
    .shared();

/// The kinds of tables that are in one site.
const PLACED: [&str; 6] = ["topic", "producer", "consumer", "stream", "database", "connector"];

fn cannot_run(sink: &mut Sink<'_>, span: Span, message: String, help: &str) {
    sink.push(span, TextProblem::new(codes::BAD_SITES, 0..0, message).label("cannot run").help(help));
}

/// The index of a site; notes a name that is none.
fn index_of(sink: &mut Sink<'_>, names: &[String], name: &str, span: Span) -> Option<usize> {
    let found = names.iter().position(|known| known == name);
    if found.is_none() {
        let problem =
            TextProblem::new(codes::UNKNOWN_NAME, 0..0, format!("there is no site `{}`", shorten(name)));
        let help = match names {
            [] => format!("define it: [site.{}]", shorten(name)),
            _ => suggest(name, names.iter().map(String::as_str)),
        };
        sink.push(span, problem.label("unknown site").help(help));
    }
    found
}

/// The site that a key names.
fn named_by(sink: &mut Sink<'_>, section: &Section<'_>, key: &str, names: &[String]) -> Option<usize> {
    let (name, node) = section.text(sink, key)?;
    index_of(sink, names, name, node.span)
}

/// The names of the sites, and the file as each sees it. Without sites there is no name, and one file.
pub(super) fn split(sink: &mut Sink<'_>, top: &Section<'_>) -> (Vec<String>, Vec<Table>) {
    let mut entries = top.objects(sink, "site");
    entries.retain(|entry| check_name(sink, entry, "a site"));
    if let Some(entry) = entries.get(SITES_MAX) {
        cannot_run(
            sink,
            entry.key_span,
            format!("the scenario has more than {SITES_MAX} sites"),
            "remove some",
        );
        entries.truncate(SITES_MAX);
    }
    let names: Vec<String> = entries.iter().map(|entry| entry.key.clone()).collect();
    let mut files = vec![top.table.clone(); names.len().max(1)];
    for (file, site) in files.iter_mut().zip(&entries) {
        let own = site.node.table().cloned().unwrap_or_default();
        let own = Table {
            entries: own.entries.into_iter().filter(|entry| is_of_site(sink, site, entry)).collect(),
        };
        let node = Node { kind: Kind::Table(own), ..site.node.clone() };
        lay_over(
            file,
            Table { entries: vec![Entry { key: "cluster".to_owned(), key_span: site.key_span, node }] },
        );
    }
    for kind in PLACED {
        let tables = top.node(kind).and_then(Node::table).into_iter().flat_map(|tables| &tables.entries);
        let sites: Vec<usize> = tables.map(|entry| site_of(sink, kind, entry, &names)).collect();
        for (index, file) in files.iter_mut().enumerate() {
            let Some(Kind::Table(tables)) = file.get_mut(kind).map(|entry| &mut entry.node.kind) else {
                continue;
            };
            let mut sites = sites.iter();
            tables.entries.retain(|_| sites.next() == Some(&index));
        }
    }
    (names, files)
}

/// Notes a key that a site cannot have.
fn is_of_site(sink: &mut Sink<'_>, site: &Entry, entry: &Entry) -> bool {
    let is_known = OF_SITE.has(&entry.key);
    if !is_known {
        let (path, table) = (format!("site.{}", site.key), Table { entries: vec![entry.clone()] });
        Section { path: &path, table: &table, head: site.key_span }.check_keys(sink, OF_SITE);
    }
    is_known
}

fn site_of(sink: &mut Sink<'_>, kind: &str, entry: &Entry, names: &[String]) -> usize {
    let path = format!("{kind}.{}", entry.key);
    let section = entry.node.table().map(|table| Section { path: &path, table, head: entry.key_span });
    section.and_then(|section| named_by(sink, &section, "site", names)).unwrap_or(0)
}

/// What all sites of a variant share.
pub(super) struct Shared {
    sites: Sites,
    /// The topics that mirrors write in each site.
    mirrored: Vec<Vec<tribunal_engine::id::TopicName>>,
    settings: Vec<Setting>,
    /// The faults as they are written.
    pub(super) faults: Vec<FaultPlan>,
}

/// Reads what is between the sites, and the faults. Adds to each site the topics and clients that mirrors and failovers bring there.
pub(super) fn shared(
    sink: &mut Sink<'_>,
    top: &Section<'_>,
    names: Vec<String>,
    sites: &mut [Site],
    run: Option<&RunSettings>,
) -> Shared {
    let mut settings = Vec::new();
    let (mut mirrors, heads) = mirror::mirrors(sink, top, &names, &mut settings);
    let mut mirrored = vec![Vec::new(); sites.len()];
    topics::add(sink, (&mut mirrors, &heads), &names, sites, &mut mirrored);
    let mirror_names: Vec<String> = top
        .node("mirror")
        .and_then(Node::table)
        .iter()
        .flat_map(|all| &all.entries)
        .map(|entry| entry.key.clone())
        .collect();
    for site in sites.iter_mut() {
        site.load.site_names.clone_from(&names);
        site.load.mirror_names.clone_from(&mirror_names);
    }
    let (file, of_faults) = faults::placed(sink, top, &names, sites, &mirrors);
    let top_of_faults = Section { table: &file, ..*top };
    let all = Load::union(sites.iter().map(|site| &site.load));
    let faults = fault::faults(
        sink,
        &top_of_faults,
        (&mut *sites, &all),
        &|fault| of_faults.get(fault).copied().unwrap_or(0),
        run,
    );
    let of_faults: Vec<usize> =
        faults.iter().map(|fault| of_faults.get(&fault.name).copied().unwrap_or(0)).collect();
    // A mirror with an error is missing, and a failover would seem to need one.
    let moving = if mirrors.len() == mirror_names.len() { faults.as_slice() } else { &[] };
    let wanted = fail_over::wanted(sink, top, (moving, &of_faults), &names);
    let producers = fail_over::producers(sink, &wanted, (&names, &mirrors, &mirrored), sites);
    // The topic of a producer that has failed over may be mirrored back.
    topics::add(sink, (&mut mirrors, &heads), &names, sites, &mut mirrored);
    let groups = fail_over::groups(sink, &wanted, (&names, &mirrors, &mirrored), sites, &producers);
    let fail_overs = [producers, groups].concat();
    let wans = wan::wans(sink, top, &names);
    Shared {
        sites: Sites { names, wans, mirrors, fail_overs, of_faults, ..Sites::default() },
        mirrored,
        settings,
        faults,
    }
}

impl Shared {
    /// The mirrors that run in a site.
    pub(super) fn mirrors_in(&self, site: usize) -> impl Iterator<Item = Client<'_>> {
        self.sites.mirrors.iter().filter(move |mirror| mirror.site == site).map(Client::Mirror)
    }

    /// The faults and the sites, as the plan of one site has them.
    pub(super) fn for_site(&self, own: usize) -> (Vec<FaultPlan>, Sites) {
        let faults = self.faults.iter().zip(&self.sites.of_faults);
        let faults = faults.map(|(fault, site)| {
            faults::as_seen(fault, (*site != own).then(|| self.sites.names[*site].as_str()))
        });
        (faults.collect(), Sites { own, mirrored: self.mirrored[own].clone(), ..self.sites.clone() })
    }

    /// Puts the plans of the other sites, and their settings, into that of the first.
    pub(super) fn join(self, mut first: Plan, others: Vec<Plan>) -> Plan {
        for site in &others {
            let renamed = |setting: &Setting| match setting.table == "cluster" {
                true => Setting { table: format!("site.{}", site.sites.name()), ..setting.clone() },
                false => setting.clone(),
            };
            first.settings.extend(site.settings.iter().map(renamed));
        }
        first.settings.extend(self.settings);
        first.sites.others = others;
        first
    }
}
