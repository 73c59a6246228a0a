//! Hosts that do whatever a seed draws with their sockets, under drawn faults. The hosts assert that bytes arrive in order and that
//! each boot finds its port free.

use std::pin::pin;

use futures_util::future::{Either, select};
use proptest::prelude::{any, proptest};
use tribunal_engine::rng::Rng;

use super::*;
use crate::stack::OWN_STACKS;
use crate::trace::LineSink;
use crate::{Direction, HostStatus, PowerLoss};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// Whole milliseconds, so that much happens in one instant.
fn a_while(platform: &SimPlatform, rng: &mut Rng) -> impl Future<Output = ()> + use<> {
    let (clock, time) = (platform.clock().clone(), Duration::from_millis(rng.below(6)));
    async move { clock.sleep(time).await }
}

/// Gives up after a while. An error is written into the trace.
async fn attempt<T>(
    platform: &SimPlatform,
    rng: &mut Rng,
    work: impl Future<Output = io::Result<T>>,
) -> Option<T> {
    let Either::Left((outcome, _)) = select(pin!(work), pin!(a_while(platform, rng))).await else {
        return None;
    };
    outcome.inspect_err(|error| platform.handle().note(platform.host(), format!("{:?}", error.kind()))).ok()
}

async fn talk(platform: SimPlatform, mut stream: SimStream, mut rng: Rng) {
    let (mut written, mut read, mut byte) = (0, 0, [0]);
    for _ in 0..rng.below(12) {
        let bytes = match rng.below(7) {
            0..=2 => attempt(&platform, &mut rng, stream.write(&[written])).await.inspect(|_| written += 1),
            3 | 4 => {
                let bytes = attempt(&platform, &mut rng, stream.read(&mut byte)).await;
                if bytes == Some(1) {
                    assert_eq!(byte, [read], "bytes arrive in order and without a gap");
                    read += 1;
                }
                bytes
            }
            5 if rng.chance(0.5) => attempt(&platform, &mut rng, stream.shutdown()).await.map(|()| 0),
            _ => attempt(&platform, &mut rng, std::future::pending()).await,
        };
        platform.handle().note(platform.host(), format!("{bytes:?}"));
    }
}

async fn listen(platform: SimPlatform, name: &str, mut rng: Rng) {
    let listener =
        platform.network().bind(&Endpoint::new(name, PORT)).await.expect("a boot finds its port free");
    while let Ok(stream) = platform.network().accept(&listener).await {
        platform.spawner().spawn("answer", talk(platform.clone(), stream, Rng::from_seed(rng.next_u64())));
        if rng.chance(0.3) {
            a_while(&platform, &mut rng).await;
        }
    }
}

async fn call(platform: SimPlatform, names: Vec<&str>, mut rng: Rng) {
    loop {
        let target = Endpoint::new(names[rng.below(names.len() as u64) as usize], PORT);
        if let Some(stream) = attempt(&platform, &mut rng, platform.network().connect(&target)).await {
            platform.spawner().spawn("ask", talk(platform.clone(), stream, Rng::from_seed(rng.next_u64())));
        }
        a_while(&platform, &mut rng).await;
    }
}

/// The hash of all events of a seed. `idle` hosts are added before the three that talk.
fn run(seed: u64, idle: usize) -> u64 {
    run_on(seed, idle, false, None)
}

fn run_on(seed: u64, idle: usize, on_turmoil: bool, sink: Option<LineSink>) -> u64 {
    let mut rng = Rng::from_seed(seed);
    let jitter = Latency::Uniform { low: Duration::ZERO, high: Duration::from_millis(2) };
    let mut settings = if rng.chance(0.5) { one_millisecond() } else { latency(jitter) };
    settings.network.retransmission_timeout = Duration::from_millis(2);
    settings.network.connect_retransmission_timeout = Duration::from_millis(3);
    settings.network.loss = 0.05;
    let mut simulation = Simulation::new(seed, settings);
    // Other traffic decides when in an instant a stack delivers a connection of a host to itself, so comparisons have none.
    let calls_itself = sink.is_none();
    simulation.record_trace(sink);
    if on_turmoil {
        simulation.use_turmoil();
    }
    add_hosts(&mut simulation, idle);
    let hosts = NAMES.map(|name| simulation.add_host(name, HostSettings::default()));
    let start = |simulation: &Simulation, host: HostId, rng: &mut Rng| {
        let mut own = || Rng::from_seed(rng.next_u64());
        let mut names = NAMES.to_vec();
        names.retain(|name| calls_itself || *name != NAMES[host.index() - idle]);
        simulation.spawn(
            host,
            "listen",
            listen(simulation.platform(host), NAMES[host.index() - idle], own()),
        );
        simulation.spawn(host, "call", call(simulation.platform(host), names.clone(), own()));
        simulation.spawn(host, "call", call(simulation.platform(host), names.clone(), own()));
    };
    hosts.iter().for_each(|host| start(&simulation, *host, &mut rng));
    let mut faults = Vec::new();
    for turn in 1..=60 {
        simulation.run_until(millis(3 * turn));
        let first = rng.below(3) as usize;
        let (host, other) = (hosts[first], hosts[(first + 1) % 3]);
        match rng.below(12) {
            0 => simulation.power_loss(host, PowerLoss::KeepAll),
            _ if simulation.status(host) != HostStatus::Up => {
                simulation.boot(host);
                start(&simulation, host, &mut rng);
            }
            1 => simulation.crash(host),
            _ if simulation.is_paused(host) => simulation.resume(host),
            2 => simulation.pause(host),
            3 => faults.push(simulation.partition(&[host], &[other], Direction::OneWay)),
            4 => faults.push(simulation.stall_connections(&[host], &[other])),
            _ => faults.pop().into_iter().for_each(|fault| simulation.heal(fault)),
        }
    }
    simulation.trace_hash()
}

fn compare_networks(seed: u64) {
    let [on_turmoil, direct] = [true, false].map(|on_turmoil| {
        let lines = Rc::new(RefCell::new(Vec::new()));
        let kept = Rc::clone(&lines);
        run_on(seed, 0, on_turmoil, Some(Box::new(move |line| kept.borrow_mut().push(line.to_owned()))));
        lines.take()
    });
    if let Some(at) = on_turmoil.iter().zip(&direct).position(|(one, other)| one != other) {
        let around = |lines: &[String]| lines[at.saturating_sub(20)..lines.len().min(at + 4)].join("\n");
        panic!("seed {seed}, event {at}\nturmoil:\n{}\ndirect:\n{}", around(&on_turmoil), around(&direct));
    }
    assert_eq!(on_turmoil.len(), direct.len());
}

#[test]
fn both_networks_agree_in_seeds_that_found_bugs() {
    compare_networks(13_734_886_161_999_264_229);
}

proptest! {
    #[test]
    fn connections_keep_their_order_and_give_their_ports_back(seed in any::<u64>(), share_a_stack in any::<bool>()) {
        run(seed, if share_a_stack { OWN_STACKS } else { 0 });
    }

    #[test]
    fn both_networks_give_the_same_events_while_no_window_is_full(seed in any::<u64>()) {
        compare_networks(seed);
    }
}

#[test]
fn seeds_that_found_bugs() {
    let (overtaken, behind_a_gap, port_kept) = ([124, 283], [848, 1130], [1507, 4255]);
    for seed in [overtaken, behind_a_gap, port_kept].concat() {
        run(seed, 0);
    }
}

/// If this fails, the seeds that users have kept give other runs, too.
#[test]
fn seeds_give_the_runs_that_they_gave_before() {
    assert_eq!((0..20).fold(0, |all, seed| all ^ run(seed, 0)), 0x8f1e_072a_86a7_513d);
}
