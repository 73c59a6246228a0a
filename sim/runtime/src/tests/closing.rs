//! Connections that one side closes while the other has something to say. Linux does the same on a loopback.

use super::*;
use crate::PowerLoss;

#[test]
fn a_server_learns_by_its_answer_that_the_client_has_closed() {
    let seen = Seen::default();
    let told = Rc::clone(&seen);
    let (mut simulation, client) = one_connection(one_millisecond(), async move |platform, mut stream| {
        let mut request = [0];
        while let Ok(1) = stream.read(&mut request).await {
            platform.clock().sleep(Duration::from_millis(10)).await;
            match stream.write_all(&request).await {
                Ok(()) => see(&told, &platform, String::from_utf8_lossy(&request)),
                Err(error) => return see(&told, &platform, error.kind().to_string()),
            }
        }
        see(&told, &platform, "everything answered");
    });
    client.clone().spawner().spawn("hasty", async move {
        let mut stream = connect(&client).await.expect("the server listens");
        stream.write_all(b"abcdef").await.expect("the connection stands");
    });
    simulation.run_until(millis(200));
    // The requests arrive at 3 ms. The first answer meets a closed socket at 14 ms, the reset is back at 15 ms.
    let reset = io::ErrorKind::ConnectionReset.to_string();
    assert_eq!(*seen.borrow(), [(13_000, "a".to_owned()), (23_000, reset)]);
}

#[test]
fn a_close_with_bytes_unread_sends_what_was_written_in_the_same_moment() {
    let seen = Seen::default();
    let told = Rc::clone(&seen);
    let (mut simulation, client) = one_connection(one_millisecond(), async move |platform, mut stream| {
        stream.write_all(b"unread").await.expect("the connection stands");
        let mut last = [0; 4];
        stream.read_exact(&mut last).await.expect("it arrives before the reset");
        see(&told, &platform, String::from_utf8_lossy(&last).into_owned());
    });
    client.clone().spawner().spawn("hasty", async move {
        let mut stream = connect(&client).await.expect("the server listens");
        client.clock().sleep(Duration::from_millis(10)).await;
        stream.write_all(b"last").await.expect("the socket has room");
    });
    simulation.run_until(millis(200));
    assert_eq!(words(&seen), ["last"]);
}

#[test]
fn a_close_with_bytes_unread_gives_up_what_the_window_keeps_back() {
    let mut settings = one_millisecond();
    settings.network.window_bytes = 100_000;
    let seen = Seen::default();
    let told = Rc::clone(&seen);
    let (mut simulation, client) = one_connection(settings, async move |platform, mut stream| {
        stream.write_all(b"unread").await.expect("the connection stands");
        platform.clock().sleep(Duration::from_millis(50)).await;
        let (mut buffer, mut total) = (vec![0; 1 << 20], 0);
        let end = loop {
            match stream.read(&mut buffer).await {
                Ok(0) => break "closed".to_owned(),
                Ok(read) => total += read,
                Err(error) => break error.kind().to_string(),
            }
        };
        see(&told, &platform, format!("{total} bytes, {end}"));
    });
    client.clone().spawner().spawn("hasty", async move {
        let mut stream = connect(&client).await.expect("the server listens");
        stream.write_all(&[0; 300_000]).await.expect("the socket has room");
        client.clock().sleep(Duration::from_millis(10)).await;
    });
    simulation.run_until(millis(200));
    // What filled the window arrived before the reset and can still be read.
    let reset = io::ErrorKind::ConnectionReset;
    assert_eq!(words(&seen), [format!("100000 bytes, {reset}")]);
}

#[test]
fn a_writer_with_a_full_window_learns_of_a_reboot() {
    let (mut simulation, client) =
        one_connection(one_millisecond(), async |_, _unread| std::future::pending().await);
    let seen = Seen::default();
    let told = Rc::clone(&seen);
    client.clone().spawner().spawn("flood", async move {
        let mut stream = connect(&client).await.expect("the server listens");
        let error = stream.write_all(&vec![0; 16 << 20]).await.expect_err("nobody reads");
        see(&told, &client, error.kind().to_string());
    });
    simulation.run_until(millis(100));
    simulation.power_loss(HostId::FIRST, PowerLoss::KeepAll);
    simulation.run_until(millis(200));
    assert!(words(&seen).is_empty(), "a dead machine says nothing");
    simulation.boot(HostId::FIRST);
    simulation.run_until(millis(300));
    assert_eq!(words(&seen), [io::ErrorKind::ConnectionReset.to_string()]);
}

#[test]
fn a_port_is_free_for_the_next_listener_while_connections_of_the_last_one_live() {
    let mut simulation = Simulation::new(1, one_millisecond());
    let [server, client] =
        ["server", "client"].map(|name| simulation.add_host(name, HostSettings::default()));
    let platform = simulation.platform(server);
    simulation.spawn(server, "one by one", async move {
        let own = Endpoint::new("server", PORT);
        while let Ok(listener) = platform.network().bind(&own).await {
            let stream = platform.network().accept(&listener).await.expect("a client");
            platform.spawner().spawn("echo", echo(stream));
        }
    });
    let first = chatty_client(&simulation, client);
    simulation.run_until(millis(10));
    let second = chatty_client(&simulation, client);
    simulation.run_until(millis(20));
    assert_eq!([words(&first), words(&second)], [vec!["hello"; 2], vec!["hello"]]);
}
