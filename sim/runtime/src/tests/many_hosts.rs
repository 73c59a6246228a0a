//! More hosts than there are stacks.

use super::*;
use crate::stack::OWN_STACKS;

#[test]
fn the_stacks_keep_no_socket_of_a_connection_between_hosts() {
    let (mut simulation, ..) = echo_pair(1, one_millisecond());
    let clients = add_hosts(&mut simulation, 2 * OWN_STACKS);
    let seen: Vec<Seen> = clients.iter().map(|client| chatty_client(&simulation, *client)).collect();
    simulation.run_until(millis(10));
    assert!(seen.iter().all(|seen| words(seen) == ["hello"]));
    let sockets = ["10.0.0.1", "10.0.0.3", "10.0.1.0"].map(|host| turmoil_net::netstat(host).entries.len());
    assert_eq!(sockets, [1, 0, 0], "the server's listener is the only one");
}

#[test]
fn hosts_that_share_a_stack_have_their_own_ports_and_a_network_between_them() {
    let mut simulation = Simulation::new(1, one_millisecond());
    let neighbour = add_hosts(&mut simulation, OWN_STACKS + 1)[OWN_STACKS];
    let server = simulation.add_host("server", HostSettings::default());
    serve(&simulation, neighbour);
    serve(&simulation, server);
    let (far, own) = (chatty_client(&simulation, neighbour), chatty_client(&simulation, server));
    simulation.run_until(millis(5));
    assert_eq!(*far.borrow(), [(4000, "hello".to_owned())]);
    assert_eq!(*own.borrow(), [(0, "hello".to_owned())]);
    simulation.crash(server);
    let late = chatty_client(&simulation, neighbour);
    simulation.run_until(millis(10));
    assert_eq!(*late.borrow(), [(7000, format!("connect: {}", io::ErrorKind::ConnectionRefused))]);
}
