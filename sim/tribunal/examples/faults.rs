//! A test with a served cluster: a producer outlasts the crash of its leader. Any Kafka client would do.

use std::error::Error;
use std::time::Duration;

use tribunal::client::{Kafka, ProducerRecord, block_on};
use tribunal::testing::{Cluster, json};

fn main() -> Result<(), Box<dyn Error>> {
    let cluster =
        Cluster::start(&[("broker.session.timeout.ms", "3000"), ("broker.heartbeat.interval.ms", "500")])?;
    block_on(async {
        let producer = Kafka::connect(cluster.bootstrap_servers())?.producer(&[])?;
        let order = || producer.send(ProducerRecord::new("orders", "a book").partition(0));
        order().await.into_result()?;

        let crash = cluster.fault(&json!({ "action": "crash", "target": "leader(orders/0)" }))?;
        order().await.into_result()?;
        assert!(crash.affected()? > 0);
        drop(crash);

        Ok(cluster.wait("acked == 2 and isr(orders/0) == 3", Duration::from_secs(60))?)
    })
}

#[test]
fn it_runs() {
    main().expect("the producer outlasts the crash");
}
