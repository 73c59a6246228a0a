//! What the stage gives `tribunal try`: proxies, a leader without followers, an advertised address, logins and the writes of clients.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tribunal::client::{Kafka, ProducerRecord, block_on};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicPartition;
use tribunal_engine::message::NewTopic;
use tribunal_serve::{ClusterPlan, ServeError, ServerProperties};
use tribunal_stage::{Access, Dependency, DependencyFault, Mismatch, Options, Stage, within};

const LONG: Duration = Duration::from_secs(60);
const SHORT: Duration = Duration::from_millis(300);

async fn start(brokers: u16, access: Access) -> Result<Stage, ServeError> {
    let mut properties = ServerProperties::default();
    for setting in ["broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=200"] {
        properties.add_flag(setting).expect("a setting");
    }
    let plan = ClusterPlan::new(brokers, None, 0, properties, true).expect("valid");
    Stage::start(
        &plan,
        Options { first_port: 0, clients: 2, on_event: Arc::new(|_, _| {}), publish: None, access },
    )
    .await
}

fn run(brokers: u16, access: Access, test: impl AsyncFnOnce(&Stage)) {
    block_on(async {
        let stage = start(brokers, access).await.expect("a cluster");
        let done = within(2 * LONG, test(&stage)).await;
        stage.close();
        done.expect("in time");
    });
}

fn depends_on(address: std::net::SocketAddr) -> Access {
    Access { dependencies: vec![format!("db={address}").parse().expect("valid")], ..Access::default() }
}

#[test]
fn a_proxy_passes_a_half_close_and_has_three_faults() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    run(1, depends_on(listener.local_addr().expect("bound")), async |stage| {
        listener.set_nonblocking(true).expect("set");
        let service = TcpListener::from_std(listener).expect("a listener");
        // The stage has tried it at its start.
        service.accept().await.expect("a connection");
        let proxy = stage.address().with_port(stage.proxy_port("db", 1).expect("a proxy"));
        let connect = async || {
            let client = TcpStream::connect(&proxy).await.expect("connected");
            (client, service.accept().await.expect("passed on").0)
        };

        let (mut client, mut server) = connect().await;
        let stall = stage.disturb_dependency("db", DependencyFault::Stall);
        client.write_u8(1).await.and(server.write_u8(2).await).expect("sent");
        assert!(
            within(SHORT, server.read_u8()).await.is_none()
                && within(SHORT, client.read_u8()).await.is_none()
        );
        assert_eq!(stall.affected(), 1);
        drop(stall);
        assert_eq!((server.read_u8().await.ok(), client.read_u8().await.ok()), (Some(1), Some(2)));

        client.shutdown().await.expect("half closed");
        assert!(server.read_u8().await.is_err());
        server.write_u8(3).await.expect("sent");
        assert_eq!(client.read_u8().await.ok(), Some(3));

        let cut = stage.disturb_dependency("db", DependencyFault::Cut);
        assert!(client.read_u8().await.is_err());
        assert!(TcpStream::connect(&proxy).await.expect("accepted").read_u8().await.is_err());
        assert_eq!(cut.affected(), 2);
        drop(cut);

        let dropping = stage.disturb_dependency("db", DependencyFault::DropResponse);
        let (mut client, mut server) = connect().await;
        client.write_u8(4).await.expect("sent");
        assert_eq!((server.read_u8().await.ok(), dropping.affected()), (Some(4), 0));
        server.write_u8(5).await.expect("sent");
        assert_eq!((client.read_u8().await.ok(), dropping.affected()), (None, 1));
        assert!(
            stage.state().clients[&1].dependencies.contains("db") && !stage.state().clients.contains_key(&0)
        );
    });
}

#[test]
fn a_dependency_must_be_an_address_that_accepts_connections() {
    for wrong in [
        "db=postgres://app:secret@db:5432/x",
        "db=app:secret",
        "secret",
        "each=db:1",
        "a b=db:1",
        "=db:1",
        "db=db:0",
    ] {
        assert!(!wrong.parse::<Dependency>().expect_err(wrong).contains("secret"));
    }
    assert_eq!(
        "a-1=[::1]:5".parse(),
        Ok(Dependency { name: "a-1".to_owned(), host: "::1".to_owned(), port: 5 })
    );
    block_on(async {
        let deaf = TcpSocket::new_v4().expect("a socket");
        deaf.bind(([127, 0, 0, 1], 0).into()).expect("a port");
        let error = start(1, depends_on(deaf.local_addr().expect("bound"))).await.err().expect("refused");
        assert!(error.to_string().contains("the dependency db accepts no connection"), "{error}");
    });
}

#[test]
fn what_a_leader_without_followers_has_acknowledged_dies_with_it() {
    run(3, Access::default(), async |stage| {
        let (writes, partition) = (Rc::new(RefCell::new(Vec::new())), TopicPartition::new("orders", 0));
        let seen = Rc::clone(&writes);
        stage.on_write(move |write| {
            let (topic, value) = (write.partition.topic.to_string(), write.records[0].value.clone());
            seen.borrow_mut().push((write.client, topic, write.acks, write.error, value));
        });
        stage
            .kafka()
            .admin()
            .create_topic(NewTopic::new("orders", 1, 3))
            .await
            .into_result()
            .expect("created");
        let record = |value| ProducerRecord::new("orders", value);
        let own = stage.kafka().producer(&[]).expect("valid");
        own.send(record("kept")).await.into_result().expect("replicated");
        let kafka = Kafka::connect(stage.bootstrap(1)).expect("an address");
        let hasty = kafka.producer(&[("acks", "1"), ("enable.idempotence", "false")]).expect("valid");

        let leader = stage.state().leader(&partition).expect("a leader");
        let cut = stage.cut_followers(leader);
        hasty.send(record("lost")).await.into_result().expect("acknowledged");
        let _crash = stage.crash(leader);
        drop(cut);
        assert!(stage.wait(LONG, |state| state.leader(&partition).is_some()).await);
        let next = own.send(record("next")).await.into_result().expect("written");
        assert_eq!(next.offset.map(|offset| offset.0), Some(1));
        assert_eq!(
            *writes.borrow(),
            [(1, "orders".to_owned(), 1, Some(ErrorCode::None), Some("lost".into()))]
        );
    });
}

/// Elsewhere, loopback has only one address.
#[cfg(target_os = "linux")]
#[test]
fn clients_are_told_the_advertised_host_and_the_stage_is_not() {
    const HOST: &str = "127.0.0.200";
    let address =
        tribunal_stage::Address { listen: HOST.parse().expect("valid"), advertised: HOST.to_owned() };
    run(1, Access { address, ..Access::default() }, async |stage| {
        for (bootstrap, host) in [(stage.bootstrap(1), HOST), (stage.own_bootstrap(), "127.0.0.1")] {
            let admin = Kafka::connect(bootstrap).expect("an address").admin();
            let told =
                admin.describe_cluster().await.into_result().expect("a response").brokers.remove(0).endpoint;
            assert_eq!((told.to_string().as_str(), &*told.host), (bootstrap, host));
            // This asks the coordinator, at the address that it is told.
            admin.list_group_offsets("billing").await.into_result().expect("a response");
        }
        let port = tribunal_stage::http::serve(stage.address(), 0, None, async |_| (200, true.into()))
            .await
            .expect("a port");
        let (mut stream, mut response) =
            (TcpStream::connect((HOST, port)).await.expect("connected"), String::new());
        stream
            .write_all(format!("GET / HTTP/1.1\r\nHost: {HOST}:{port}\r\n\r\n").as_bytes())
            .await
            .expect("sent");
        stream.read_to_string(&mut response).await.expect("a response");
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    });
}

#[cfg(unix)]
#[test]
fn the_gateway_takes_a_login_after_version_0_of_the_handshake() {
    run(1, Access { logins: Some(Vec::new()), ..Access::default() }, async |stage| {
        let address = stage.bootstrap(0).to_owned();
        let client =
            tokio::task::spawn_blocking(move || crate::access::log_in_without_headers(&address, "any"));
        let frames = client.await.expect("it ends");
        assert_eq!(
            [&frames[0][..6], &frames[1], &frames[2][..4]],
            [&b"\0\0\0\x07\0\0"[..], b"", b"\0\0\0\x08"]
        );
        assert!(stage.state().clients[&0].has_logged_in);
    });
}

#[test]
fn one_port_takes_every_protocol_and_says_why_a_login_fails() {
    let logins = Some(vec![("billing".to_owned(), "right".to_owned())]);
    run(1, Access { logins, ..Access::default() }, async |stage| {
        let ca = stage.trust().expect("a CA").ca.to_str().expect("text");
        let gets_in = async |protocol, mechanism, user, password| {
            let settings = [
                ("security.protocol", protocol),
                ("ssl.ca.location", ca),
                ("sasl.mechanism", mechanism),
                ("sasl.username", user),
                ("sasl.password", password),
            ];
            let kafka =
                Kafka::connect(stage.bootstrap(0)).expect("an address").secured(&settings).expect("valid");
            kafka.admin().describe_cluster().await.error().is_none()
        };
        assert!(
            gets_in("PLAINTEXT", "PLAIN", "any", "any").await && gets_in("SSL", "PLAIN", "any", "any").await
        );
        assert!(!stage.state().clients[&0].has_logged_in);
        assert!(gets_in("SASL_PLAINTEXT", "PLAIN", "any", "any").await);
        assert!(gets_in("SASL_SSL", "SCRAM-SHA-512", "billing", "right").await);
        assert!(stage.state().clients[&0].has_logged_in);
        for (user, mismatch) in
            [("billing", Mismatch::WrongPassword as fn(_) -> _), ("other", Mismatch::UnknownUser)]
        {
            assert!(!gets_in("SASL_SSL", "SCRAM-SHA-256", user, "wrong").await);
            assert_eq!(stage.state().clients[&0].mismatch, Some(mismatch(user.to_owned())));
        }
        let expiry = stage.expire_credentials();
        assert!(!gets_in("SASL_SSL", "PLAIN", "any", "any").await && expiry.affected() > 0);
        drop(expiry);
        assert!(gets_in("SASL_SSL", "PLAIN", "any", "any").await);
    });
}
