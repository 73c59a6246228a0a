//! Runs at a part of a scenario's rates. They say nothing about capacity, and every output has to say so.

use crate::artifact::RunArtifact;

impl RunArtifact {
    /// Whether it ran at a part of the scenario's rates. Latency, throughput, lag and the use of resources then say nothing about
    /// the full load.
    #[must_use]
    pub fn is_scaled(&self) -> bool {
        self.run.scale_millionths.is_some()
    }

    /// That part, as `--scale` takes it: `5%`.
    #[must_use]
    pub fn scale(&self) -> Option<String> {
        self.run.scale_millionths.map(|millionths| format!("{}%", f64::from(millionths) / 10_000.0))
    }

    /// The sentence that labels it.
    #[must_use]
    pub fn scale_label(&self) -> Option<String> {
        self.scale()
            .map(|scale| format!("Scaled to {scale} of the rates, so this says nothing about capacity."))
    }

    /// A command that runs one of its cases again, with the scale.
    #[must_use]
    pub fn at_scale(&self, command: &str) -> String {
        self.scale().map_or_else(|| command.to_owned(), |scale| format!("{command} --scale {scale}"))
    }
}
