//! A campaign in shares: what `merge` makes of them is what one run gives, to the last byte.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::command::{done, folder, lesson, refused, tribunal};

const FILES: [&str; 4] = ["out/report.html", "out/run.json", "out/junit.xml", "more.xml"];

#[test]
fn merged_shards_give_the_files_the_text_and_the_exit_code_of_one_run() {
    let (one, many) = (folder("one"), folder("many"));
    // Records are lost, so there is advice.
    let scenario = "acks --seeds 3..8";
    let alone = tribunal(&one, &format!("run {scenario} --out out --junit more.xml"));
    for shard in 1..=3 {
        done(&many, &format!("run {scenario} --shard {shard}/3 --out from-{shard}"));
    }
    let merge = "merge from-2 from-3 from-1 --out out --junit more.xml";
    let merged = tribunal(&many, merge);
    assert_eq!(String::from_utf8_lossy(&merged.stdout), String::from_utf8_lossy(&alone.stdout));
    assert_eq!(merged.status.code(), alone.status.code());
    assert!(String::from_utf8_lossy(&alone.stdout).contains("\n→ "), "there is advice");
    for file in FILES {
        let read = |folder: &Path| fs::read(folder.join(file)).expect("written");
        assert!(read(&one) == read(&many), "{file} differs");
    }

    // A process that was killed has left a part of its file.
    let path = many.join("from-2/shard-2-of-3.jsonl.gz");
    let bytes = fs::read(&path).expect("written");
    fs::write(&path, &bytes[..bytes.len() - 10]).expect("cut");
    let problem = refused(&many, merge);
    assert!(problem.contains(" 2/3 (") && problem.contains("--resume"), "{problem}");
    let again = format!("run {scenario} --shard 2/3 --out from-2");
    assert!(refused(&many, &again).contains("--resume"), "nobody gets old results by mistake");
    let said = done(&many, &format!("{again} --resume"));
    assert!(said.contains("6 of 6 finished, 5 of them earlier"), "{said}");
    assert_eq!(tribunal(&many, merge).stdout, alone.stdout);
    assert!(fs::read(one.join(FILES[0])).ok() == fs::read(many.join(FILES[0])).ok(), "the report differs");
}

#[test]
fn what_does_not_belong_together_is_refused_with_one_line() {
    let folder = folder("refused");
    let run = |seeds: &str, shard: &str, out: &str| {
        done(&folder, &format!("run acks --variant acks=all --seeds {seeds} --shard {shard} --out {out}"))
    };
    run("1..2", "1/2", "a");
    run("1..3", "2/2", "b");
    run("1..2", "2/3", "c");
    let problem = refused(&folder, "merge a b");
    assert!(problem.contains("the seeds are 1..2 and 1..3"), "{problem}");
    let problem = refused(&folder, "merge c a");
    assert!(problem.contains("the shard counts are 2 and 3"), "{problem}");
    let problem = refused(&folder, "merge a");
    assert!(problem.contains("incomplete shards: 2/2."), "{problem}");
    fs::create_dir(folder.join("empty")).expect("a folder");
    assert!(refused(&folder, "merge empty").contains("empty has no shard files"));
    // A task that a scheduler numbers anew must not run everything.
    let problem = refused(&folder, "run acks --variant acks=all --seeds 1..2 --shard 1/1 --out a");
    assert!(problem.contains("a contains shard 1/2"), "{problem}");
    assert!(refused(&folder, "run acks steady --shard 1/2 --out d").contains("one file"));
}

#[test]
fn the_job_of_the_manual_runs_every_shard() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/ci.md");
    let page = fs::read_to_string(page).expect("a page of the manual");
    let job = page.split("\n```bash\n").nth(1).and_then(|rest| rest.split("\n```").next()).expect("a job");
    let tasks = job.split("--array=1-").nth(1).and_then(|rest| rest.lines().next()).expect("an array");
    // The scheduler's part is played by its variables, with a campaign of some seconds.
    let folder = folder("job");
    let text = lesson("acks");
    fs::write(folder.join("payments.toml"), text).expect("written");
    fs::write(folder.join("shards.sh"), job.replace("1..1000", &format!("1..{tasks}"))).expect("written");
    let binary = Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().expect("a folder").to_owned();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let path =
        std::env::join_paths([binary].into_iter().chain(std::env::split_paths(&path))).expect("a path");
    for task in 1..=tasks.parse::<u32>().expect("a number") {
        let output = Command::new("bash")
            .arg("shards.sh")
            .current_dir(&folder)
            .env("PATH", &path)
            .envs([
                ("SLURM_ARRAY_TASK_MIN", "1"),
                ("SLURM_ARRAY_TASK_MAX", tasks),
                ("SLURM_ARRAY_TASK_COUNT", tasks),
            ])
            .envs([("SLURM_ARRAY_TASK_ID", task.to_string().as_str()), ("SLURM_CPUS_PER_TASK", "1")])
            .output()
            .expect("bash runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    done(&folder, "merge shards --out report --no-advice");
    assert!(folder.join("report/report.html").is_file());
}

/// Writes with acks=1 are lost in seed 1, and the scenario expects none.
fn failing(folder: &Path) {
    let text = lesson("acks");
    let text = text.replace("expect = [", "expect = [{ that = \"holds no-acked-record-lost\" },");
    fs::write(folder.join("failing.toml"), text).expect("written");
}

#[test]
fn the_command_that_repeats_a_failure_works_where_only_the_shards_are() {
    let folder = folder("only-shards");
    failing(&folder);
    done(&folder, "run failing.toml --variant acks=1 --seed 1 --shard 1/1 --out shards");
    let again = || {
        let merged = tribunal(&folder, "merge shards --no-report --no-advice --junit junit.xml");
        let text = String::from_utf8_lossy(&merged.stdout).into_owned();
        let command =
            text.lines().find_map(|line| line.strip_prefix("replay   tribunal ")).expect("a command");
        assert!(
            fs::read_to_string(folder.join("junit.xml")).expect("written").contains(command),
            "{command}"
        );
        assert_eq!(tribunal(&folder, command).status.code(), Some(1), "{command}");
        command.to_owned()
    };
    assert_eq!(again(), "replay failing.toml --variant acks=1 --seed 1");
    fs::write(folder.join("failing.toml"), "format = 1").expect("written");
    assert_eq!(again(), "replay shards/shard-1-of-1.jsonl.gz --variant acks=1 --seed 1");
}

/// Two shards of one run each.
const SMALL: &str = "run acks --variant acks=all --seeds 1..2";

#[test]
fn merge_finds_shards_in_the_directories_of_artifacts_and_writes_junit_when_it_refuses() {
    let folder = folder("artifacts");
    let merge = "merge artifacts --no-report --junit junit.xml";
    let junit = || fs::read_to_string(folder.join("junit.xml")).expect("written");
    done(&folder, &format!("{SMALL} --shard 1/2 --out artifacts/job-1/shards"));
    assert!(refused(&folder, merge).contains("incomplete shards: 2/2."));
    assert!(
        junit().contains("<error message=\"exit 2") && junit().contains("incomplete shards: 2/2."),
        "{}",
        junit()
    );
    done(&folder, &format!("{SMALL} --shard 2/2 --out artifacts/job-2"));
    done(&folder, merge);
    assert!(junit().contains("acks=all") && !junit().contains("<error"), "{}", junit());
    // A directory with shards of its own is not searched further.
    done(&folder, &format!("{SMALL} --shard 3/3 --out artifacts/job-2/old"));
    done(&folder, merge);
    refused(&folder, "merge nowhere --junit junit.xml");
    assert!(junit().contains("nowhere: No such file"), "{}", junit());
}

#[test]
fn a_slurm_task_that_is_submitted_again_runs_its_shard_and_never_the_whole_campaign() {
    let folder = folder("resubmitted");
    let task = || {
        Command::new(env!("CARGO_BIN_EXE_tribunal"))
            .args(format!("{SMALL} --shard auto --resume --out shards").split(' '))
            .current_dir(&folder)
            .envs(["ID", "MIN", "MAX"].map(|name| (format!("SLURM_ARRAY_TASK_{name}"), "2")))
            .env("SLURM_ARRAY_TASK_COUNT", "1")
            .output()
            .expect("the binary runs")
    };
    assert!(String::from_utf8_lossy(&task().stderr).contains("write --shard auto/N"));
    done(&folder, &format!("{SMALL} --shard 1/2 --out shards"));
    assert!(String::from_utf8_lossy(&task().stdout).contains("shard 2/2"));
    done(&folder, "merge shards --no-report");
}

#[test]
fn the_aws_batch_jobs_of_the_manual_limit_their_parallel_runs() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/ci.md");
    let page = fs::read_to_string(page).expect("a page of the manual");
    let jobs = page.split("'command=tribunal,").skip(1).filter_map(|rest| rest.split('\'').next());
    let folder = folder("aws-batch");
    let text = lesson("acks");
    fs::write(folder.join("payments.toml"), text).expect("written");
    for job in jobs {
        assert!(job.contains(",--jobs,"), "{job}");
        let output = Command::new(env!("CARGO_BIN_EXE_tribunal"))
            .args(job.replace("1..1000", "1..1").replace("/results/", "").split(','))
            .arg("--no-advice")
            .current_dir(&folder)
            .envs([("AWS_BATCH_JOB_ARRAY_INDEX", "0"), ("AWS_BATCH_JOB_ARRAY_SIZE", "1")])
            .output()
            .expect("the binary runs");
        assert!(output.status.success(), "{job}: {output:?}");
    }
    assert!(folder.join("report/report.html").is_file());
}
