//! `--shard`: which share of a campaign this process runs. Schedulers that start a job many times tell each which one it is.

use std::str::FromStr;

use crate::campaign::Shard;

/// What a scheduler tells a process, by the names of the variables.
struct Scheduler {
    index: &'static str,
    /// The smallest index; 0 if the scheduler counts from there.
    first: Option<&'static str>,
    last: Option<&'static str>,
    count: Option<&'static str>,
}

const SCHEDULERS: &[Scheduler] = &[
    // Job arrays of Slurm.
    Scheduler {
        index: "SLURM_ARRAY_TASK_ID",
        first: Some("SLURM_ARRAY_TASK_MIN"),
        last: Some("SLURM_ARRAY_TASK_MAX"),
        count: Some("SLURM_ARRAY_TASK_COUNT"),
    },
    // Indexed jobs of Kubernetes.
    Scheduler { index: "JOB_COMPLETION_INDEX", first: None, last: None, count: None },
    // Array jobs of AWS Batch.
    Scheduler {
        index: "AWS_BATCH_JOB_ARRAY_INDEX",
        first: None,
        last: None,
        count: Some("AWS_BATCH_JOB_ARRAY_SIZE"),
    },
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
    /// The shard, or a sentence why there is none; `variable` reads the environment.
    pub(super) fn shard(self, variable: &dyn Fn(&str) -> Option<String>) -> Result<Shard, String> {
        let given = match self {
            Asked::Named(shard) => return Ok(shard),
            Asked::Auto(given) => given,
        };
        let mut found = SCHEDULERS.iter().filter(|scheduler| variable(scheduler.index).is_some());
        match (found.next(), found.next()) {
            (Some(scheduler), None) => scheduler.shard(given, variable),
            (Some(one), Some(other)) => Err(format!(
                "{} and {} are both set, so --shard auto is ambiguous; specify the shard: --shard 3/8",
                one.index, other.index
            )),
            (None, _) => {
                let names: Vec<&str> = SCHEDULERS.iter().map(|scheduler| scheduler.index).collect();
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
    fn shard(
        &self,
        given: Option<usize>,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Shard, String> {
        let number = |name: &str| {
            let text = variable(name).ok_or_else(|| format!("{} is set, but {name} is not", self.index))?;
            text.trim().parse::<usize>().map_err(|_| format!("{name}=`{text}` is not a non-negative integer"))
        };
        let index = number(self.index)?;
        let first = self.first.map_or(Ok(0), number)?;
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
        let last = self.last.map_or(Ok(first.saturating_add(count.saturating_sub(1))), number)?;
        if !(first..=last).contains(&index) || (last - first).saturating_add(1) != count {
            return Err(format!(
                "{}={index} does not match {count} tasks from {first} to {last}: number the tasks without gaps, or specify \
                 the shard: --shard 3/8",
                self.index
            ));
        }
        Shard::new(index - first + 1, count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard(asked: &str, environment: &[(&str, &str)]) -> Result<String, String> {
        let variable = |wanted: &str| {
            environment.iter().find(|(name, _)| *name == wanted).map(|(_, value)| (*value).to_owned())
        };
        let asked: Asked = asked.parse()?;
        asked.shard(&variable).map(|shard| shard.to_string())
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
        fails("auto", &slurm("1", "0", "7", "8")[..2], &["SLURM_ARRAY_TASK_COUNT is not"]);
        fails("auto", &slurm("x", "0", "7", "8"), &["SLURM_ARRAY_TASK_ID=`x`"]);
        // A task that was sent again alone, and an array with gaps.
        fails("auto/8", &slurm("3", "3", "3", "1"), &["SLURM_ARRAY_TASK_COUNT=1", "--shard N/8"]);
        fails("auto", &slurm("9", "1", "9", "3"), &["without gaps"]);
        fails("auto/4", &[("JOB_COMPLETION_INDEX", "4")], &["JOB_COMPLETION_INDEX=4"]);
        let both = [("JOB_COMPLETION_INDEX", "1"), ("AWS_BATCH_JOB_ARRAY_INDEX", "1")];
        fails("auto/8", &both, &["both"]);
        for wrong in ["auto/0", "auto8", "automatic", "auto/x"] {
            fails(wrong, &[], &[]);
        }
    }
}
