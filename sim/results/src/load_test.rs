//! The data of a load test: several settings, each under rising load. Plain data, like the artifact of a run.

/// The percentiles of a [`LoadPoint`], in hundredths of a percent and in words.
pub const LOAD_PERCENTILES: [(u16, &str); 5] =
    [(5_000, "p50"), (9_000, "p90"), (9_900, "p99"), (9_990, "p99.9"), (9_999, "p99.99")];

/// Several settings under rising load.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LoadTest {
    /// Its title.
    pub title: String,
    /// What the load is, in one sentence.
    pub load: String,
    /// What the figures rest on, sentence by sentence.
    pub basis: Vec<String>,
    /// The command that makes it.
    pub command: String,
    /// The settings that differ, by name.
    pub settings: Vec<String>,
    /// So many of them, from the first, tell the lines of one chart apart; each combination of the others has a chart.
    pub settings_of_lines: usize,
    /// The load, in records a second, at which latencies are compared.
    pub quiet: u64,
    /// One for each combination of settings.
    pub curves: Vec<LoadCurve>,
}

/// One combination of settings under rising load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadCurve {
    /// The value of each setting.
    pub values: Vec<String>,
    /// What came of each load, ascending. The last may be more than the settings carry.
    pub points: Vec<LoadPoint>,
}

/// What came of one load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadPoint {
    /// Records a second that were to be written.
    pub offered: u64,
    /// Records a second that a consumer got meanwhile.
    pub carried: u64,
    /// Acknowledged writes.
    pub samples: u64,
    /// How long they took, at [`LOAD_PERCENTILES`]; zero where a producer waits for nothing.
    pub write_ns: [u64; 5],
    /// The 99th percentile of the time until a consumer had the record.
    pub read_p99_ns: u64,
}

impl LoadPoint {
    /// Whether more was to be written than came through: a twentieth is luck, or on its way.
    #[must_use]
    pub fn is_too_much(&self) -> bool {
        self.carried.saturating_mul(20) < self.offered.saturating_mul(19)
    }
}

impl LoadCurve {
    /// The most records a second that came through, and whether more were tried: otherwise it is the highest load.
    #[must_use]
    pub fn most(&self) -> (u64, bool) {
        let is_end = self.points.iter().any(LoadPoint::is_too_much);
        let rate = |point: &LoadPoint| if is_end { point.carried } else { point.offered };
        (self.points.iter().map(rate).max().unwrap_or(0), is_end)
    }

    /// What came of that load.
    #[must_use]
    pub fn at(&self, offered: u64) -> Option<&LoadPoint> {
        self.points.iter().find(|point| point.offered == offered)
    }
}
