//! Which timeout of the brokers applies to transaction markers.

use super::judged;

#[test]
fn a_marker_is_sent_again_after_the_request_timeout_of_the_brokers() {
    let seconds = |changes: &[(&str, &str)]| {
        let artifact = judged("marker-to-a-silent-leader.toml", changes, &[1]);
        let wait = artifact.variants[0].figures.longest_read_outage.clone().expect("the consumer waited");
        (wait.end_ns - wait.start_ns) / 1_000_000_000
    };
    let with_less = |name: &str| seconds(&[(&format!("{name:?} = 30000"), &format!("{name:?} = 5000"))]);
    let waits = [seconds(&[]), with_less("replica.socket.timeout.ms"), with_less("request.timeout.ms")];
    assert!(waits[1] == waits[0] && waits[2] + 5 <= waits[0], "{waits:?}");
}
