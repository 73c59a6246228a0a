//! Socket buffers and acknowledgments, on both networks.

use std::cell::Cell;

use proptest::prelude::*;
use tribunal_engine::rng::Rng;

use super::*;
use crate::{Direction, HostBuffers, PowerLoss, SocketBuffers};

const SERVER: HostId = HostId::FIRST;

/// A client that writes to a server, which counts what it reads and asserts that it is what was written.
struct Transfer {
    simulation: Simulation,
    client: HostId,
    read: Rc<Cell<usize>>,
    /// How the client's writing and the server's reading ended.
    seen: Seen,
}

/// The client writes `size` bytes so many times, with a pause after each, and closes the connection.
fn transfer(on_turmoil: bool, buffer: u64, (size, times, pause): (usize, usize, Duration)) -> Transfer {
    let (read, seen) = (Rc::new(Cell::new(0)), Seen::default());
    let (count, told) = (Rc::clone(&read), Rc::clone(&seen));
    let byte = |position: usize| (position % 251) as u8;
    let settings = latency(Latency::Fixed(Duration::from_millis(25)));
    let (mut simulation, client) = one_connection(settings, async move |platform, mut stream| {
        let mut bytes = vec![0; 10_000];
        while let Ok(length @ 1..) = stream.read(&mut bytes).await {
            assert!((count.get()..).zip(&bytes[..length]).all(|(position, got)| byte(position) == *got));
            count.set(count.get() + length);
        }
        see(&told, &platform, "read to the end");
    });
    if on_turmoil {
        simulation.use_turmoil();
    }
    let buffers = SocketBuffers { send: Some(buffer), receive: Some(buffer) };
    for host in [SERVER, client.host()] {
        simulation.set_socket_buffers(host, HostBuffers { accepted: buffers, opened: buffers });
    }
    let (host, told) = (client.host(), Rc::clone(&seen));
    simulation.spawn(host, "write", async move {
        let mut stream = connect(&client).await.expect("the server listens");
        for turn in 0..times {
            let bytes: Vec<u8> = (turn * size..).take(size).map(byte).collect();
            if stream.write_all(&bytes).await.is_err() {
                return see(&told, &client, "reset");
            }
            client.clock().sleep(pause).await;
        }
    });
    Transfer { simulation, client: host, read, seen }
}

const BULK: (usize, usize, Duration) = (100_000, 1_000, Duration::ZERO);

#[test]
fn a_connection_carries_its_buffer_in_each_round_trip() {
    for (on_turmoil, buffer, window) in
        [(false, 20_000, 20_000), (true, 20_000, 20_000), (false, 200_000, 200_000), (true, 200_000, 65_535)]
    {
        let mut transfer = transfer(on_turmoil, buffer, BULK);
        // The handshake takes one round trip, and the first window arrives half of one later.
        transfer.simulation.run_until(millis(50 + 25 + 9 * 50 + 1));
        assert_eq!(transfer.read.get(), 10 * window, "turmoil: {on_turmoil}");
    }
}

#[test]
fn a_reader_that_pauses_stops_the_writer_and_gets_everything_afterwards() {
    for on_turmoil in [false, true] {
        let mut transfer = transfer(on_turmoil, 65_535, (100_000, 20, Duration::ZERO));
        transfer.simulation.run_until(millis(100));
        transfer.simulation.pause(SERVER);
        transfer.simulation.run_until(millis(5_000));
        let sent = transfer.simulation.traffic().iter().map(|link| link.bytes).sum::<u64>();
        assert_eq!(sent, 3 * 65_535, "one window was read, and two wait in the socket");
        transfer.simulation.resume(SERVER);
        transfer.simulation.run_until(millis(10_000));
        assert_eq!(
            (transfer.read.get(), words(&transfer.seen)),
            (2_000_000, vec!["read to the end".to_owned()])
        );
    }
}

#[test]
fn without_acknowledgments_only_one_congestion_window_arrives() {
    for on_turmoil in [false, true] {
        let mut transfer = transfer(on_turmoil, 65_535, (100, 300, Duration::from_millis(20)));
        transfer.simulation.run_until(millis(500));
        let before = transfer.read.get();
        let cut = transfer.simulation.partition(&[SERVER], &[transfer.client], Direction::OneWay);
        transfer.simulation.run_until(millis(5_500));
        assert_eq!(transfer.read.get() - before, 10 * 100);
        transfer.simulation.heal(cut);
        transfer.simulation.run_until(millis(20_000));
        assert_eq!(transfer.read.get(), 300 * 100);
    }
}

#[test]
fn a_writer_behind_a_full_window_learns_of_a_reboot() {
    for on_turmoil in [false, true] {
        let mut transfer = transfer(on_turmoil, 65_535, BULK);
        transfer.simulation.run_until(millis(100));
        transfer.simulation.pause(SERVER);
        transfer.simulation.run_until(millis(1_000));
        transfer.simulation.power_loss(SERVER, PowerLoss::KeepAll);
        transfer.simulation.boot(SERVER);
        transfer.simulation.run_until(millis(2_000));
        assert_eq!(words(&transfer.seen), ["reset"]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_byte_arrives_whatever_holds_up_data_or_acknowledgments(
        on_turmoil in any::<bool>(),
        buffer in 3_000..300_000_u64,
        size in 1..80_000_usize,
        seed in any::<u64>(),
    ) {
        let (mut rng, mut transfer) = (Rng::from_seed(seed), transfer(on_turmoil, buffer, (size, 8, Duration::from_millis(30))));
        let (simulation, hosts) = (&mut transfer.simulation, [[SERVER], [transfer.client]]);
        let mut faults = Vec::new();
        for turn in 3..40 {
            simulation.run_until(millis(40 * turn));
            let side = usize::from(rng.chance(0.5));
            match rng.below(6) {
                0 => faults.push(simulation.partition(&hosts[side], &hosts[1 - side], Direction::OneWay)),
                1 => faults.push(simulation.stall_connections(&hosts[0], &hosts[1])),
                2 if simulation.is_paused(SERVER) => simulation.resume(SERVER),
                2 => simulation.pause(SERVER),
                _ => faults.pop().into_iter().for_each(|fault| simulation.heal(fault)),
            }
        }
        faults.into_iter().for_each(|fault| simulation.heal(fault));
        simulation.resume(SERVER);
        simulation.run_until(millis(60_000));
        prop_assert_eq!((transfer.read.get(), words(&transfer.seen)), (8 * size, vec!["read to the end".to_owned()]));
    }
}
