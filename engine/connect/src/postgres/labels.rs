//! Notices that the label of an enum was renamed, which changes the values of rows without writing them.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::driver::Platform;

use super::catalog;
use super::connection::Connection;
use crate::Error;

/// By the id of each enum: the highest id of its labels, and a checksum of them.
#[derive(Default)]
pub(super) struct Labels(BTreeMap<u32, (u32, u32)>);

impl Labels {
    pub(super) fn read(text: &str) -> Option<Labels> {
        let entry = |text: &str| {
            let mut numbers = text.split(':').map(|number| number.parse().ok());
            Some((numbers.next()??, (numbers.next()??, numbers.next()??)))
        };
        text.split_whitespace().map(entry).collect::<Option<_>>().map(Labels)
    }

    pub(super) fn text(&self) -> String {
        self.0.iter().map(|(id, (newest, sum))| format!("{id}:{newest}:{sum}")).collect::<Vec<_>>().join(" ")
    }

    /// Takes note of new labels before rows with them are written, so that the next update notices if one is renamed.
    pub(super) async fn add_new<P: Platform>(&mut self, connection: &mut Connection<P>) -> Result<(), Error> {
        let mut now = Labels(self.0.clone());
        let renamed = now.update(connection).await?;
        self.0.extend(now.0.into_iter().filter(|(id, _)| !renamed.contains(id)));
        Ok(())
    }

    /// Reads the labels again. Returns the enums with a renamed one, and the arrays and domains that are made of them.
    pub(super) async fn update<P: Platform>(
        &mut self,
        connection: &mut Connection<P>,
    ) -> Result<BTreeSet<u32>, Error> {
        let (before, mut renamed) = (std::mem::take(&mut self.0), Vec::new());
        for [id, label_id, label] in
            connection.query("SELECT enumtypid, oid, enumlabel FROM pg_enum ORDER BY oid").await?
        {
            let (id, label_id) = (id.parse().unwrap_or(0), label_id.parse().unwrap_or(0));
            let entry = self.0.entry(id).or_default();
            *entry = (label_id, crc32c::crc32c_append(entry.1, format!("{label}\0").as_bytes()));
            renamed
                .extend(before.get(&id).filter(|known| known.0 == label_id && *known != entry).map(|_| id));
        }
        if renamed.is_empty() {
            return Ok(BTreeSet::new());
        }
        let query = format!(
            "WITH RECURSIVE made(id) AS (SELECT unnest({}) UNION SELECT oid FROM pg_type JOIN made ON id IN (typelem, typbasetype)) \
             SELECT id FROM made",
            catalog::ids(renamed)
        );
        Ok(connection.query(&query).await?.iter().filter_map(|[id]| id.parse().ok()).collect())
    }
}
