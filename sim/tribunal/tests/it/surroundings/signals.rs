//! A signal that is ignored at the start stays ignored, and any other stops a command in order.

use std::fs;
use std::path::Path;

use super::{BENCH, Service, Started, TRY, await_load, cluster, code_of_trial, command, prepared};

/// What `nohup tribunal ... &` does in a script.
const IGNORING: &str = "trap '' HUP INT";

#[test]
fn services_go_on_after_an_ignored_signal_and_stop_after_another() {
    let ((_east, east), (_west, west)) = (cluster(), cluster());
    let check = |service: Service, ignored: &str, heard: &str| {
        let start = |folder: &Path, arguments: &str| {
            Started::new(&mut command(folder, &format!("trap '' {ignored}"), arguments))
        };
        let signal = |process: &Started| ignored.split(' ').for_each(|name| process.signal(name));
        let mut process = service.works(&format!("{service:?}-until-{heard}"), [&east, &west], start, signal);
        process.signal(heard);
        assert_eq!(process.exit(), Some(0), "{service:?} after SIG{heard}");
    };
    std::thread::scope(|scope| {
        scope.spawn(|| check(Service::Serve, "HUP INT", "TERM"));
        scope.spawn(|| check(Service::Connect, "HUP TERM", "INT"));
        scope.spawn(|| check(Service::Mirror, "HUP INT", "TERM"));
        scope.spawn(|| check(Service::Connect, "INT TERM", "HUP"));
    });
}

#[test]
fn an_ignored_signal_does_not_end_a_measurement_early() {
    let (folder, (_cluster, bootstrap)) = (prepared("bench-under-nohup"), cluster());
    let arguments =
        format!("bench passes.toml --watch --duration 10m --bootstrap {bootstrap} {BENCH} --out out 2>log");
    let mut bench = Started::new(&mut command(&folder, IGNORING, &arguments));
    await_load(&mut bench, &folder.join("out"), &bootstrap);
    bench.signal("HUP");
    bench.signal("INT");
    let log = || fs::read_to_string(folder.join("log")).expect("a log");
    let mut pauses = 0..25;
    bench.until("half a second has passed", || pauses.next().is_none());
    assert!(!log().contains("Ending the load"), "{}", log());
    bench.signal("TERM");
    bench.exit();
    assert!(log().contains("Ending the load") && folder.join("out/report.html").exists(), "{}", log());
}

#[test]
fn an_application_inherits_an_ignored_sighup_but_can_be_stopped() {
    let folder = prepared("try-under-nohup");
    let mut trial = Started::new(&mut command(&folder, "trap '' HUP INT TERM", TRY));
    trial.until("its application starts", || folder.join("worker").exists());
    ["HUP", "INT", "TERM"].into_iter().for_each(|name| trial.signal(name));
    let status = fs::read_to_string(folder.join("status")).expect("written");
    let ignored =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let [hangup, interrupt, terminate] = [1, 2, 15].map(|signal| 1 << (signal - 1));
    assert_eq!(ignored.map(|mask| mask & (hangup | interrupt | terminate)), Some(hangup));
    assert_eq!(trial.exit(), Some(code_of_trial(&folder)), "the trial reaches its verdict");
}
