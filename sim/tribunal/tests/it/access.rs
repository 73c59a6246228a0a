//! Who gets into a secured cluster: its nodes, its files, its HTTP ports and its logins.

use std::fs::{self, File, Permissions};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::{NamedTempFile, tempdir};
use tribunal_engine::client::{Kafka, block_on};
use tribunal_engine::message::NewTopic;

use crate::serve::free_port;

const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(10);
const DISAGREE: &str = "disagree about authorization, so they do not work together: ";
const NO_FILES: [PathBuf; 0] = [];
const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node;User:ANONYMOUS
";
const LOGINS: &str = r#"listener.security.protocol.map=B:SASL_PLAINTEXT,C:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.b.plain.sasl.jaas.config=m required username="node" password="n" user_node="n" user_guest="g";
listener.name.c.plain.sasl.jaas.config=m required username="node" password="n" user_node="n" user_guest="g";
"#;

/// `tribunal serve` under the umask 022, with one file for its stdout and stderr.
struct Server {
    child: Child,
    output: NamedTempFile,
}

impl Server {
    /// `folder` is its working directory, and has its temporary files.
    fn start(folder: &Path, arguments: &str) -> Server {
        let output = NamedTempFile::new().expect("a file");
        let file = || File::options().append(true).open(&output).expect("opened");
        let child = Command::new("sh")
            .args([
                "-c",
                "umask 022 && exec \"$0\" serve --while-stdin \"$@\"",
                env!("CARGO_BIN_EXE_tribunal"),
            ])
            .args(arguments.split_whitespace())
            .current_dir(folder)
            .env("TMPDIR", folder)
            .stdin(Stdio::piped())
            .stdout(file())
            .stderr(file())
            .spawn();
        Server { child: child.expect("started"), output }
    }

    fn output(&self) -> String {
        fs::read_to_string(&self.output).expect("text")
    }

    /// Waits for a text in the output, and gives the rest of its line.
    fn says(&self, text: &str) -> String {
        for _ in 0..PATIENCE.as_millis() / PAUSE.as_millis() {
            let output = self.output();
            if let Some((rest, _)) = output.split_once(text).and_then(|(_, rest)| rest.split_once('\n')) {
                return rest.to_owned();
            }
            std::thread::sleep(PAUSE);
        }
        panic!("no {text:?} in: {}", self.output());
    }

    fn bootstrap(&self) -> String {
        self.says("ready: bootstrap.servers=")
    }

    /// Closes its input, which stops it, and gives its exit code.
    fn stop(mut self) -> Option<i32> {
        self.child.wait().expect("it ends").code()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

/// The nodes of one cluster. Controllers have the first ids.
struct Nodes<'a> {
    folder: &'a Path,
    controller_ports: Vec<u16>,
}

impl Nodes<'_> {
    fn new(folder: &Path, controllers: usize) -> Nodes<'_> {
        Nodes { folder, controller_ports: (0..controllers).map(|_| free_port()).collect() }
    }

    fn start(&self, id: usize, settings: &[&str]) -> Server {
        let voters: Vec<String> =
            (1..).zip(&self.controller_ports).map(|(id, port)| format!("{id}@127.0.0.1:{port}")).collect();
        let role = match self.controller_ports.get(id - 1) {
            Some(port) => format!("controller\nlisteners=C://127.0.0.1:{port}"),
            None => format!("broker\ninter.broker.listener.name=B\nlisteners=B://127.0.0.1:{}", free_port()),
        };
        let protocols = if settings.contains(&LOGINS) {
            ""
        } else {
            "listener.security.protocol.map=B:PLAINTEXT,C:PLAINTEXT\n"
        };
        let text = format!(
            "process.roles={role}\nlog.dirs=node-{id}\ncontroller.listener.names=C\ncontroller.quorum.voters={}\n\
             controller.quorum.election.timeout.ms=100\n{protocols}{}",
            voters.join(","),
            settings.concat()
        );
        fs::write(self.folder.join(format!("{id}.properties")), text).expect("written");
        Server::start(self.folder, &format!("--node {id} --config {id}.properties"))
    }
}

#[test]
fn a_broker_joins_only_a_controller_with_its_authorization_settings() {
    let at_broker = "on broker-2, but not on controller-1. Give every node the same";
    let at_controller = "on controller-1, but not on broker-2. Give every node the same";
    let (open, wider) =
        ("allow.everyone.if.no.acl.found=true\n", AUTHORIZER.replace("User:node", "User:node;User:guest"));
    let cases: [(&[&str], &[&str], &str, &str); 4] = [
        (&[LOGINS], &[LOGINS, AUTHORIZER], "`authorizer.class.name` is set", at_broker),
        (&[AUTHORIZER], &[], "`authorizer.class.name` is set", at_controller),
        (&[AUTHORIZER, open], &[AUTHORIZER], "`allow.everyone.if.no.acl.found` is true", at_controller),
        (&[LOGINS, AUTHORIZER], &[LOGINS, &wider], "User:guest is in `super.users`", at_broker),
    ];
    for (of_controller, of_broker, what, place) in cases {
        let folder = tempdir().expect("a folder");
        let nodes = Nodes::new(folder.path(), 1);
        let (controller, broker) = (nodes.start(1, of_controller), nodes.start(2, of_broker));
        for node in [&controller, &broker] {
            node.says(&format!("broker-2 and controller-1 {DISAGREE}{what} {place}"));
        }
        assert!(!broker.output().contains("ready: ") && !controller.output().contains("registered"));
    }
}

#[test]
fn a_cluster_forms_once_its_controller_has_the_authorizer_and_denies_a_guest() {
    let folder = tempdir().expect("a folder");
    let nodes = Nodes::new(folder.path(), 1);
    let (controller, broker) = (nodes.start(1, &[LOGINS]), nodes.start(2, &[LOGINS, AUTHORIZER]));
    broker.says(DISAGREE);
    assert_eq!(controller.stop(), Some(0));
    let controller = nodes.start(1, &[LOGINS, AUTHORIZER]);
    let bootstrap = broker.bootstrap();
    let create = |user, password| {
        let login = [
            ("security.protocol", "SASL_PLAINTEXT"),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.username", user),
            ("sasl.password", password),
        ];
        block_on(async {
            let kafka = Kafka::connect(&bootstrap).expect("an address").secured(&login).expect("valid");
            kafka.admin().create_topic(NewTopic::new("orders", 1, 1)).await.into_result().is_ok()
        })
    };
    assert_eq!([create("guest", "g"), create("node", "n")], [false, true]);
    controller.says("User:guest from 127.0.0.1 is denied Create on Topic orders");
    controller.says("registered");
    assert_eq!(broker.output().matches(DISAGREE).count(), 1);
    assert_eq!(open_to_others(&folder.path().join("node-1")), NO_FILES);
    assert_eq!(open_to_others(&folder.path().join("node-2")), NO_FILES);
}

#[test]
fn a_node_that_had_an_authorizer_starts_without_it_only_after_the_step_that_it_names() {
    let folder = tempdir().expect("a folder");
    let nodes = Nodes::new(folder.path(), 1);
    let first = nodes.start(1, &[AUTHORIZER]);
    first.bootstrap();
    assert_eq!(first.stop(), Some(0));
    let second = nodes.start(1, &[]);
    let step =
        second.says("this node has run with an authorizer, and now `authorizer.class.name` is not set");
    assert!(step.contains("node-1/requires-authorizer"), "{step}");
    assert_eq!(second.stop(), Some(2));
    fs::remove_file(folder.path().join("node-1/requires-authorizer")).expect("removed");
    nodes.start(1, &[]).bootstrap();
}

#[test]
fn controllers_that_disagree_elect_no_leader() {
    let folder = tempdir().expect("a folder");
    let nodes = Nodes::new(folder.path(), 3);
    let others = [nodes.start(1, &[AUTHORIZER]), nodes.start(2, &[AUTHORIZER])];
    let odd = nodes.start(3, &[]);
    for (id, other) in (1..).zip(&others) {
        let difference =
            format!("{DISAGREE}`authorizer.class.name` is set on controller-{id}, but not on controller-3");
        other.says(&difference);
        odd.says(&difference);
    }
    let has_leader =
        |third: &Server| others.iter().chain([third]).any(|node| node.output().contains("quorum leader"));
    assert!(!has_leader(&odd));
    drop(odd);
    let agreeing = nodes.start(3, &[AUTHORIZER]);
    nodes.start(4, &[AUTHORIZER]).bootstrap();
    assert!(has_leader(&agreeing));
}

fn tree(path: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    entries.flat_map(|entry| tree(&entry.path())).chain([path.to_owned()]).collect()
}

fn open_to_others(root: &Path) -> Vec<PathBuf> {
    assert!(root.exists(), "{}", root.display());
    let is_open =
        |path: &PathBuf| path.metadata().is_ok_and(|status| status.permissions().mode() & 0o077 != 0);
    tree(root).into_iter().filter(is_open).collect()
}

/// Gives files the modes that earlier releases gave them.
fn open_up(root: &Path) {
    for path in tree(root) {
        fs::set_permissions(&path, Permissions::from_mode(if path.is_dir() { 0o755 } else { 0o644 }))
            .expect("changed");
    }
}

/// The status code and the whole response.
fn request(address: &str, line: &str, headers: &str, body: &str) -> (u16, String) {
    let (mut stream, mut response) = (TcpStream::connect(address).expect("connected"), String::new());
    let request = format!("{line} HTTP/1.1\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).expect("sent");
    stream.read_to_string(&mut response).expect("a response");
    (response[9..12].parse().expect("a status code"), response)
}

#[test]
fn the_kept_files_of_a_secured_cluster_are_private_and_those_of_the_user_stay_as_they_are() {
    let folder = tempdir().expect("a folder");
    let (data, notes) = (folder.path().join("data"), folder.path().join("data/notes.txt"));
    let open_after_a_run = || {
        let server = Server::start(folder.path(), "--brokers 1 --port 0 --secure --registry 0 --data data");
        let (registry, schema) = (server.says("registry: http://"), r#"{"schema": "\"string\""}"#);
        assert_eq!(
            request(&registry, "POST /subjects/orders-value/versions", "Host: localhost", schema).0,
            200
        );
        assert_eq!(server.stop(), Some(0));
        open_to_others(&data)
    };
    assert_eq!(open_after_a_run(), NO_FILES);
    assert!(data.join("schemas.jsonl").exists() && data.join("broker-1/__cluster_metadata-0").exists());
    open_up(&data);
    assert_eq!(open_after_a_run(), NO_FILES);
    fs::write(&notes, "").expect("written");
    open_up(&data);
    assert_eq!(open_after_a_run(), [notes, data.clone()]);
}

#[test]
fn a_node_that_gets_logins_makes_its_files_private() {
    let folder = tempdir().expect("a folder");
    let (nodes, data) = (Nodes::new(folder.path(), 1), folder.path().join("node-1"));
    let open_after_a_run = |settings: &[&str]| {
        let server = nodes.start(1, settings);
        server.bootstrap();
        assert_eq!(server.stop(), Some(0));
        open_to_others(&data)
    };
    assert_eq!(open_after_a_run(&[]), tree(&data));
    assert_eq!(open_after_a_run(&[LOGINS]), NO_FILES);
}

#[test]
fn the_temporary_directory_of_a_secured_cluster_is_private() {
    for control in ["", "--control 0"] {
        let folder = tempdir().expect("a folder");
        let server = Server::start(folder.path(), &format!("--brokers 1 --port 0 --secure {control}"));
        let secure = PathBuf::from(server.says("\nsecure: "));
        assert!(secure.starts_with(folder.path()));
        assert_eq!(open_to_others(secure.parent().expect("the data")), NO_FILES);
    }
}

#[test]
fn the_control_port_of_a_secured_cluster_needs_its_token() {
    let folder = tempdir().expect("a folder");
    let server =
        Server::start(folder.path(), "--brokers 1 --port 0 --secure secure --control 0 --log-level trace");
    let control = server.says("control: http://");
    let header = fs::read_to_string(folder.path().join("secure/control.header")).expect("a header");
    let header = header.trim_end();
    let call = |method, more: &str, body| {
        request(
            &control,
            &format!("{method} /v1/topics/salaries/records"),
            &format!("Host: localhost\r\n{more}"),
            body,
        )
    };
    assert_eq!(call("POST", header, r#"{"records": [{"value": "genuine"}]}"#).0, 200);
    for wrong in ["Accept: */*", "Authorization: Bearer ", &header[..header.len() - 1]] {
        for (status, response) in
            [call("GET", wrong, ""), call("POST", wrong, r#"{"records": [{"value": "forged"}]}"#)]
        {
            assert!(status == 401 && response.contains("control.header"), "{response}");
        }
    }
    let (_, records) = call("GET", header, "");
    assert!(records.contains("genuine") && !records.contains("forged"), "{records}");
    assert!(!server.output().contains(header.trim_start_matches("Authorization: Bearer ")));
}

#[test]
fn the_metrics_port_on_loopback_refuses_another_host() {
    let folder = tempdir().expect("a folder");
    let server = Server::start(folder.path(), "--brokers 1 --port 0 --metrics 0");
    let metrics = server.says("metrics: http://").replace("/metrics", "");
    let headers = [
        &format!("Host: {metrics}"),
        "Host: localhost",
        "Host: shop.example",
        "Host: localhost\r\nOrigin: null",
    ];
    assert_eq!(headers.map(|headers| request(&metrics, "GET /metrics", headers, "").0), [200, 200, 403, 403]);
}

#[test]
fn secure_refuses_tokens_without_an_issuer_and_an_audience_and_takes_the_opt_outs() {
    let folder = tempdir().expect("a folder");
    fs::write(folder.path().join("keys.json"), r#"{"keys": []}"#).expect("written");
    let start = |settings: &[&str]| {
        let keys = format!("jwks.endpoint.url=file://{}/keys.json", folder.path().display());
        let settings: Vec<String> = settings
            .iter()
            .chain([&keys.as_str()])
            .map(|setting| format!("--config sasl.oauthbearer.{setting}"))
            .collect();
        Server::start(
            folder.path(),
            &format!("--brokers 1 --port 0 --secure --data data {}", settings.join(" ")),
        )
    };
    for (settings, missing) in [(&[][..], "audience"), (&["expected.audience=kafka"], "issuer")] {
        let server = start(settings);
        server.says(&format!("OAUTHBEARER needs `sasl.oauthbearer.expected.{missing}`"));
        assert_eq!(server.stop(), Some(2));
        assert!(!folder.path().join("data").exists());
    }
    start(&["allow.unverified.audience=true", "allow.unverified.issuer=true"]).bootstrap();
}

/// Logs in with PLAIN after version 0 of SaslHandshake, and asks for metadata. Gives the frames that come until the connection closes.
pub(crate) fn log_in_without_headers(address: &str, password: &str) -> Vec<Vec<u8>> {
    let mut stream = TcpStream::connect(address).expect("connected");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let handshake = b"\0\x11\0\0\0\0\0\x07\xff\xff\0\x05PLAIN";
    let metadata = b"\0\x03\0\x01\0\0\0\x08\xff\xff\0\0\0\0";
    let exchange = |frame: &[u8]| {
        stream.write_all(&[&u32::try_from(frame.len()).ok()?.to_be_bytes(), frame].concat()).ok()?;
        let mut length = [0; 4];
        stream.read_exact(&mut length).ok()?;
        let mut response = vec![0; usize::try_from(u32::from_be_bytes(length)).ok()?];
        stream.read_exact(&mut response).ok().map(|()| response)
    };
    [handshake, format!("\0guest\0{password}").as_bytes(), metadata].into_iter().map_while(exchange).collect()
}

#[test]
fn after_version_0_of_the_handshake_a_login_has_no_headers() {
    let folder = tempdir().expect("a folder");
    let nodes = Nodes::new(folder.path(), 1);
    let (_controller, broker) = (nodes.start(1, &[LOGINS]), nodes.start(2, &[LOGINS]));
    // Apache Kafka sends the same bytes.
    let mechanisms = b"\0\0\0\x07\0\0\0\0\0\x01\0\x05PLAIN";
    let frames = log_in_without_headers(&broker.bootstrap(), "g");
    assert_eq!([&frames[0][..], &frames[1], &frames[2][..4]], [&mechanisms[..], b"", b"\0\0\0\x08"]);
    assert_eq!(log_in_without_headers(&broker.bootstrap(), "wrong"), [mechanisms]);
    broker.says("its login from 127.0.0.1 has failed");
}
