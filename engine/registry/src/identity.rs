//! Which registered version a schema is equal to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::avro::without_comments;
use crate::protobuf;
use crate::schema::{Format, Parsed};
use crate::store::{Compiled, Refusal, Source, Store, Version};

/// A valid schema that a client has sent.
pub(crate) struct Candidate {
    /// What would be stored. Its references have their versions.
    pub(crate) source: Source,
    pub(crate) compiled: Compiled,
    pub(crate) identity: Identity,
}

/// The guids that a schema would get today. An earlier release may have given it another one, which it keeps.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) guid: String,
    /// For Avro, the guid of the same schema with the types of its references in their places.
    inlined: Option<String>,
}

impl Store {
    /// With `normalize`, a client does not count the entries of maps in the indexes of a Protobuf message.
    pub(crate) fn candidate(&self, mut source: Source, normalize: bool) -> Result<Candidate, Refusal> {
        let mut compiled = self.parse(&source)?;
        match &compiled.schema {
            // Only the clients for Java could read comments.
            Parsed::Avro(_) => source.schema = without_comments(&source.schema),
            Parsed::Protobuf(file) if normalize && protobuf::counts_entries(file) => {
                source.schema = protobuf::print_with_maps(file);
                compiled = self.parse(&source)?;
            }
            _ => {}
        }
        for reference in source.references.iter_mut().flatten() {
            reference.version = self.version(&reference.subject, reference.version)?.version;
        }
        Ok(Candidate { identity: self.identity(&source, &compiled.schema)?, source, compiled })
    }

    fn identity(&self, source: &Source, parsed: &Parsed) -> Result<Identity, Refusal> {
        let canonical = parsed.canonical();
        let guid = |references: BTreeMap<&String, u32>| {
            let hash = Sha256::digest(json!([source.format(), canonical, references]).to_string());
            Uuid::from_bytes(std::array::from_fn(|index| hash[index])).to_string()
        };
        let ids = source
            .references()
            .iter()
            .map(|one| Ok((&one.name, self.version(&one.subject, one.version)?.id)));
        let inlined = (source.format() == Format::Avro).then(|| guid(BTreeMap::new()));
        Ok(Identity { guid: guid(ids.collect::<Result<_, Refusal>>()?), inlined })
    }

    /// `None` for a schema that an earlier release accepted, and this one does not.
    fn stored_identity(&mut self, version: &Version) -> Option<&Identity> {
        if !self.identities.contains_key(&version.id) {
            let identity = self.parsed(version).and_then(|it| self.identity(&version.source, &it.schema));
            self.identities.insert(version.id, identity.ok());
        }
        self.identities[&version.id].as_ref()
    }

    pub(crate) fn is_equal(&mut self, version: &Version, candidate: &Candidate) -> bool {
        version.source.format() == candidate.source.format()
            && self.stored_identity(version).is_some_and(|known| known.guid == candidate.identity.guid)
    }

    /// The version of `subject` that has this very text, whether or not that is valid today.
    pub(crate) fn verbatim(&self, subject: &str, source: &Source) -> Option<Arc<Version>> {
        let is_same = |known: &Source| {
            (known.format(), &known.schema, known.references())
                == (source.format(), &source.schema, source.references())
        };
        self.find(|one| one.subject == subject && is_same(&one.source)).ok()
    }

    /// The version that is equal to `candidate`, in `subject` or, without one, in any.
    pub(crate) fn equal(&mut self, subject: Option<&str>, candidate: &Candidate) -> Option<Arc<Version>> {
        let (mut found, mut ids) = (self.versions.clone(), BTreeSet::new());
        found.retain(|one| {
            // Generated classes have the types of references within their schemas.
            let inlined = |known: &Identity| known.inlined.as_ref() == Some(&candidate.identity.guid);
            subject.is_none_or(|subject| one.subject == subject)
                && one.source.format() == candidate.source.format()
                && ids.insert(one.id)
                && (self.is_equal(one, candidate)
                    || subject.is_some() && self.stored_identity(one).is_some_and(inlined))
        });
        // An earlier release told some equal schemas apart by their JSON. Each of those keeps its id.
        let json = |source: &Source| serde_json::from_str::<Value>(&source.schema).ok();
        let own = (found.len() > 1).then(|| json(&candidate.source)).flatten();
        let same = own.and_then(|own| found.iter().find(|one| json(&one.source).as_ref() == Some(&own)));
        same.or(found.first()).cloned()
    }
}
