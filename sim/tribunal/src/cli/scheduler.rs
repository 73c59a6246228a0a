//! `--shard`: which share of a campaign this process runs. Schedulers that start a job many times tell each which one it is.

use std::str::FromStr;

use tribunal_sim::campaign::Shard;

/// What a scheduler tells a process, by the names of the variables.
struct Scheduler {
    index: &'static str,
    count: Option<&'static str>,
    numbering: Numbering,
}

/// Which indexes the tasks have.
enum Numbering {
    /// This one and the following.
    From(usize),
    /// Those that the user chose; two variables have the smallest and the largest.
    Chosen { min: &'static str, max: &'static str },
}

/// A CI job that submits to one of these may pass its own variables on, so these come first.
const SCHEDULERS: &[Scheduler] = &[
    // Job arrays of Slurm.
    Scheduler {
        index: "SLURM_ARRAY_TASK_ID",
        count: Some("SLURM_ARRAY_TASK_COUNT"),
        numbering: Numbering::Chosen { min: "SLURM_ARRAY_TASK_MIN", max: "SLURM_ARRAY_TASK_MAX" },
    },
    // Indexed jobs of Kubernetes.
    Scheduler { index: "JOB_COMPLETION_INDEX", count: None, numbering: Numbering::From(0) },
    // Array jobs of AWS Batch.
    Scheduler::counting("AWS_BATCH_JOB_ARRAY_INDEX", "AWS_BATCH_JOB_ARRAY_SIZE", 0),
    // Google Cloud Batch.
    Scheduler::counting("BATCH_TASK_INDEX", "BATCH_TASK_COUNT", 0),
];

const CI_SYSTEMS: &[Scheduler] = &[
    // GitLab.
    Scheduler::counting("CI_NODE_INDEX", "CI_NODE_TOTAL", 1),
    Scheduler::counting("CIRCLE_NODE_INDEX", "CIRCLE_NODE_TOTAL", 0),
    Scheduler::counting("BUILDKITE_PARALLEL_JOB", "BUILDKITE_PARALLEL_JOB_COUNT", 0),
];

/// What stands behind `--shard`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Asked {
    /// `3/8`.
    Named(Shard),
    /// `auto`, or `auto/8`: as the scheduler says.
    Auto(Option<usize>),
}

impl FromStr for Asked {
    type Err = String;

    fn from_str(text: &str) -> Result<Asked, String> {
        if text.starts_with("0/") {
            return Err("shards are numbered from 1; add 1 to the index, or write auto".to_owned());
        }
        let Some(rest) = text.strip_prefix("auto") else { return text.parse().map(Asked::Named) };
        if rest.is_empty() {
            return Ok(Asked::Auto(None));
        }
        let count = rest.strip_prefix('/').and_then(|count| count.parse().ok());
        let count =
            count.ok_or_else(|| format!("`{text}` is not a valid shard; write auto, auto/8 or 3/8"))?;
        Shard::new(1, count).map(|_| Asked::Auto(Some(count)))
    }
}

impl Asked {
    /// The shard, or a sentence why there is none; `variable` reads the environment. `resumed` is the number of shards of the
    /// campaign that this process continues.
    pub(super) fn shard(
        self,
        resumed: Option<usize>,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Shard, String> {
        let given = match self {
            Asked::Named(shard) => return Ok(shard),
            Asked::Auto(given) => given,
        };
        let is_set = |scheduler: &&Scheduler| variable(scheduler.index).is_some();
        let candidates =
            if SCHEDULERS.iter().any(|scheduler| is_set(&scheduler)) { SCHEDULERS } else { CI_SYSTEMS };
        let mut found = candidates.iter().filter(is_set);
        match (found.next(), found.next()) {
            (Some(scheduler), None) => scheduler.shard(given, resumed, variable),
            (Some(one), Some(other)) => Err(format!(
                "{} and {} are both set, so --shard auto is ambiguous; specify the shard: --shard 3/8",
                one.index, other.index
            )),
            (None, _) => {
                let names: Vec<&str> =
                    SCHEDULERS.iter().chain(CI_SYSTEMS).map(|scheduler| scheduler.index).collect();
                Err(format!(
                    "--shard auto needs a scheduler that numbers its tasks, but none of {} is set; specify the shard: --shard \
                     3/8",
                    names.join(", ")
                ))
            }
        }
    }
}

impl Scheduler {
    const fn counting(index: &'static str, count: &'static str, first: usize) -> Scheduler {
        Scheduler { index, count: Some(count), numbering: Numbering::From(first) }
    }

    fn shard(
        &self,
        given: Option<usize>,
        resumed: Option<usize>,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Shard, String> {
        let number = |name: &str| {
            let text = variable(name).ok_or_else(|| format!("{} is set, but {name} is not", self.index))?;
            text.trim().parse::<usize>().map_err(|_| format!("{name}=`{text}` is not a non-negative integer"))
        };
        let index = number(self.index)?;
        let (first, last) = match self.numbering {
            Numbering::From(first) => (first, usize::MAX),
            Numbering::Chosen { min, max } => (number(min)?, number(max)?),
        };
        // An array with fewer tasks than the campaign has shards repeats the shards with those numbers.
        if let Some(of) = given.or(resumed)
            && self.count.is_some_and(|name| number(name).is_ok_and(|tasks| tasks < of))
            && first >= 1
            && last <= of
        {
            return Shard::new(index, of);
        }
        let count = match (self.count, given) {
            (Some(name), Some(given)) if variable(name).is_some_and(|_| number(name) != Ok(given)) => {
                return Err(format!(
                    "--shard auto/{given} does not match {name}={}; to rerun one shard, specify it: --shard N/{given}, \
                     counting from 1",
                    variable(name).unwrap_or_default()
                ));
            }
            (_, Some(given)) => given,
            (Some(name), None) => number(name)?,
            (None, None) => {
                return Err(format!(
                    "{} gives the shard's index but not the number of shards; write --shard auto/8 for a job of eight",
                    self.index
                ));
            }
        };
        let step = match self.numbering {
            Numbering::From(_) => Some(1),
            Numbering::Chosen { .. } if count == 1 && index > 1 && given.or(resumed) != Some(1) => {
                return Err(format!(
                    "{}={index} is the only task of its array; to run shard {index} of N, write --shard auto/N",
                    self.index
                ));
            }
            Numbering::Chosen { .. } if count == 1 => Some(1),
            Numbering::Chosen { .. } => {
                last.checked_sub(first).and_then(|span| divided(span, count.checked_sub(1)?))
            }
        };
        let position = step.and_then(|step| divided(index.checked_sub(first)?, step));
        let position = position.filter(|position| *position < count).ok_or_else(|| {
            format!(
                "{}={index} is not one of {count} evenly spaced tasks from {first}: number the tasks without gaps, or specify \
                 the shard: --shard 3/8",
                self.index
            )
        })?;
        Shard::new(position + 1, count)
    }
}

/// The quotient, if there is no remainder.
fn divided(dividend: usize, divisor: usize) -> Option<usize> {
    dividend.checked_div(divisor).filter(|_| dividend.is_multiple_of(divisor))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(asked: &str, environment: &[(&str, &str)]) -> Result<String, String> {
        resuming(None, asked, environment)
    }

    fn resuming(of: Option<usize>, asked: &str, environment: &[(&str, &str)]) -> Result<String, String> {
        let variable = |wanted: &str| {
            environment.iter().find(|(name, _)| *name == wanted).map(|(_, value)| (*value).to_owned())
        };
        let asked: Asked = asked.parse()?;
        asked.shard(of, &variable).map(|shard| shard.to_string())
    }

    fn slurm<'a>(id: &'a str, min: &'a str, max: &'a str, count: &'a str) -> [(&'a str, &'a str); 4] {
        [
            ("SLURM_ARRAY_TASK_ID", id),
            ("SLURM_ARRAY_TASK_MIN", min),
            ("SLURM_ARRAY_TASK_MAX", max),
            ("SLURM_ARRAY_TASK_COUNT", count),
        ]
    }

    #[test]
    fn every_scheduler_says_which_shard_a_task_is() {
        let is = |text: &str| Ok(text.to_owned());
        assert_eq!(shard("auto", &slurm("0", "0", "7", "8")), is("1/8"));
        assert_eq!(shard("auto", &slurm("8", "1", "8", "8")), is("8/8"));
        assert_eq!(shard("auto/8", &slurm("3", "1", "8", "8")), is("3/8"));
        assert_eq!(shard("auto/8", &[("JOB_COMPLETION_INDEX", "7")]), is("8/8"));
        let batch = [("AWS_BATCH_JOB_ARRAY_INDEX", "2"), ("AWS_BATCH_JOB_ARRAY_SIZE", "5")];
        assert_eq!(shard("auto", &batch), is("3/5"));
        assert_eq!(shard("auto/5", &batch[..1]), is("3/5"));
        assert_eq!(shard("2/5", &batch), is("2/5"), "what is named is not looked up");
        let gitlab = [("CI_NODE_INDEX", "1"), ("CI_NODE_TOTAL", "4")];
        assert_eq!(shard("auto", &gitlab), is("1/4"));
        for [index, count] in [
            ["CIRCLE_NODE_INDEX", "CIRCLE_NODE_TOTAL"],
            ["BUILDKITE_PARALLEL_JOB", "BUILDKITE_PARALLEL_JOB_COUNT"],
            ["BATCH_TASK_INDEX", "BATCH_TASK_COUNT"],
        ] {
            assert_eq!(shard("auto", &[(index, "0"), (count, "4")]), is("1/4"), "{index}");
            assert_eq!(shard("auto", &[(index, "3"), (count, "4")]), is("4/4"), "{index}");
        }
        assert_eq!(shard("auto", &[gitlab, batch].concat()), is("3/5"), "a CI job has submitted the array");
    }

    #[test]
    fn the_tasks_of_an_array_with_a_step_are_numbered_in_order() {
        // `0-15:4` and `1,3,5`. Later tasks find the files of earlier ones.
        for of in [None, Some(4)] {
            let shards = ["0", "4", "8", "12"].map(|id| resuming(of, "auto", &slurm(id, "0", "12", "4")));
            assert_eq!(shards, ["1/4", "2/4", "3/4", "4/4"].map(|shard| Ok(shard.to_owned())));
        }
        for of in [None, Some(3)] {
            assert_eq!(resuming(of, "auto", &slurm("5", "1", "5", "3")).as_deref(), Ok("3/3"));
        }
    }

    #[test]
    fn a_smaller_array_repeats_the_shards_that_it_names() {
        assert_eq!(shard("auto/8", &slurm("3", "3", "3", "1")).as_deref(), Ok("3/8"));
        assert_eq!(resuming(Some(8), "auto", &slurm("3", "3", "3", "1")).as_deref(), Ok("3/8"));
        assert_eq!(resuming(Some(8), "auto", &slurm("7", "2", "8", "3")).as_deref(), Ok("7/8"));
    }

    #[test]
    fn what_is_missing_or_contradicts_itself_is_named() {
        let fails = |asked: &str, environment: &[(&str, &str)], named: &[&str]| {
            let problem = shard(asked, environment).expect_err(asked);
            assert!(named.iter().all(|name| problem.contains(name)), "{problem}");
        };
        fails("auto", &[], &["SLURM_ARRAY_TASK_ID", "JOB_COMPLETION_INDEX", "AWS_BATCH_JOB_ARRAY_INDEX"]);
        fails("auto", &[("JOB_COMPLETION_INDEX", "1")], &["JOB_COMPLETION_INDEX", "auto/8"]);
        fails("auto", &[("AWS_BATCH_JOB_ARRAY_INDEX", "1")], &["AWS_BATCH_JOB_ARRAY_SIZE is not"]);
        fails("auto", &slurm("1", "0", "7", "8")[..2], &["SLURM_ARRAY_TASK_MAX is not"]);
        fails("auto", &slurm("x", "0", "7", "8"), &["SLURM_ARRAY_TASK_ID=`x`"]);
        // A task that was sent again alone, tasks that are no shards, and an array with uneven gaps.
        fails("auto", &slurm("3", "3", "3", "1"), &["only task", "auto/N"]);
        fails("auto/8", &slurm("2", "0", "2", "2"), &["SLURM_ARRAY_TASK_COUNT=2", "--shard N/8"]);
        fails("auto", &slurm("8", "1", "8", "3"), &["without gaps"]);
        fails("auto", &slurm("2", "1", "9", "3"), &["without gaps"]);
        fails("auto", &[("CI_NODE_INDEX", "0"), ("CI_NODE_TOTAL", "4")], &["CI_NODE_INDEX=0"]);
        fails("0/8", &[], &["add 1"]);
        fails("auto/4", &[("JOB_COMPLETION_INDEX", "4")], &["JOB_COMPLETION_INDEX=4"]);
        let both = [("JOB_COMPLETION_INDEX", "1"), ("AWS_BATCH_JOB_ARRAY_INDEX", "1")];
        fails("auto/8", &both, &["both"]);
        for wrong in ["auto/0", "auto8", "automatic", "auto/x"] {
            fails(wrong, &[], &[]);
        }
    }
}
