//! Hands what faults did to a disk to the recorder.

use tribunal_engine::storage::FileName;
use tribunal_engine::time::Instant;
use tribunal_runtime::{HostId, Promise};

use super::{Cluster, Host};
use crate::evidence::damage::{Damage, DamageKind};

impl Cluster {
    /// Reports damage that may be anywhere in these files.
    pub(super) fn report_files(
        &self,
        host: &Host,
        files: impl IntoIterator<Item = FileName>,
        kind: DamageKind,
    ) {
        if let Host::Node(node) = host {
            let all: Vec<Damage> =
                files.into_iter().map(|file| Damage::anywhere(self.now(), *node, file, kind)).collect();
            self.recorder.take_damage(&all);
        }
    }

    /// Reports what the disk says it has lost: by this cause, or else in a power loss.
    pub(super) fn report_losses(&mut self, host: &Host, id: HostId, cause: Option<DamageKind>) {
        let (losses, Host::Node(node)) = (self.simulation.take_disk_report(id), host) else { return };
        let all = losses.into_iter().filter_map(|loss| {
            let kind = cause.unwrap_or(match loss.promise {
                Promise::None => DamageKind::Unflushed,
                Promise::Lied => DamageKind::FlushLied,
                Promise::Failed(at) => DamageKind::FlushFailed(Instant::from_nanos(at)),
            });
            Damage::anywhere(self.now(), *node, loss.file, kind).after(loss.position, &loss.tail, loss.kept)
        });
        self.recorder.take_damage(&all.collect::<Vec<_>>());
    }
}
