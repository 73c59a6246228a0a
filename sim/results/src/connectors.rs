//! The figures of connectors, for tables and for the headline.

use std::collections::BTreeSet;

use crate::artifact::{ConnectorFigures, Variant};
use crate::format;
use crate::variant::FigureRow;

/// The name of a figure, and its text if it is worth a row.
type Figure = (&'static str, fn(&ConnectorFigures) -> Option<String>);

const FIGURES: [Figure; 5] = [
    ("changes committed / captured", |one| {
        Some(format!("{} / {}", format::count(one.committed), format::count(one.captured)))
    }),
    ("missing / duplicates", |one| {
        let least = if one.is_incomplete { "at least " } else { "" };
        Some(format!("{least}{} / {}", format::count(one.missing), format::count(one.duplicates)))
    }),
    ("read again by a second snapshot", |one| {
        (one.read_again > 0).then(|| format::plural(one.read_again, "row"))
    }),
    ("most unstored", |one| Some(format::plural(one.unstored_max, "change"))),
    ("most WAL held", |one| Some(format::bytes(one.wal_held_max))),
];

impl Variant {
    pub(crate) fn has_connectors(&self) -> bool {
        !self.figures.connectors.is_empty()
    }

    /// False if only connectors wrote.
    #[must_use]
    pub fn has_producers(&self) -> bool {
        let figures = &self.figures;
        !self.has_connectors() || [figures.acked, figures.failed, figures.unknown] != [0; 3]
    }

    /// A row for each figure that a connector has in some variant, with a cell for each variant.
    #[must_use]
    pub fn connector_rows(variants: &[Variant]) -> Vec<FigureRow> {
        let names: BTreeSet<&String> =
            variants.iter().flat_map(|variant| variant.figures.connectors.keys()).collect();
        let rows = names.into_iter().flat_map(|name| FIGURES.map(|figure| (name, figure))).filter_map(
            |(name, (figure, print))| {
                let cells: Vec<Option<String>> =
                    variants.iter().map(|variant| print(variant.figures.connectors.get(name)?)).collect();
                let has_any = cells.iter().any(Option::is_some);
                has_any.then(|| FigureRow {
                    owner: name.clone(),
                    figure: figure.to_owned(),
                    cells: cells.into_iter().map(|cell| cell.unwrap_or_else(|| "–".to_owned())).collect(),
                })
            },
        );
        rows.collect()
    }
}

/// All connectors of a variant together; `None` if it has none.
pub(crate) fn total(variant: &Variant) -> Option<ConnectorFigures> {
    variant.figures.connectors.values().cloned().reduce(|mut all, one| {
        all.add(&one);
        all
    })
}
