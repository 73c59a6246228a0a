//! Clients that send nothing, or too little, do not keep others from the control port or from the metrics.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

/// Less than either port would keep a connection without its limit on the request.
const PATIENCE: Duration = Duration::from_secs(25);

fn send(address: &str, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).expect("connected");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    stream.write_all(request.as_bytes()).expect("sent");
    stream
}

fn response(mut stream: TcpStream) -> String {
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("the server closes it in time");
    response
}

#[test]
fn idle_connections_end_and_a_long_wait_does_not() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(
        "serve --brokers=1 --port=0 --control=0 --metrics=0 --while-stdin --log-level=error".split(' '),
    );
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("started");
    let mut lines = BufReader::new(server.stdout.take().expect("piped")).lines().skip(1);
    let [control, metrics] = [(); 2].map(|()| {
        let line = lines.next().expect("a line").expect("text");
        line.split('/').nth(2).expect("an address").to_owned()
    });
    let post = "POST /v1/wait HTTP/1.1\r\nHost: localhost\r\nContent-Length:";
    let wait = r#"{ "when": "acked == 1", "within": "12s" }"#;
    let waiting = send(&control, &format!("{post} {}\r\n\r\n{wait}", wait.len()));
    let unfinished = ["", "GET /v1/state HTTP/1.1\r\n", &format!("{post} 9\r\n\r\n{{")];
    let of_control = unfinished
        .iter()
        .cycle()
        .take(tribunal_stage::http::CONNECTIONS_MAX)
        .map(|part| send(&control, part));
    let of_metrics = unfinished[..2].iter().cycle().take(16).map(|part| send(&metrics, part));
    let idle: Vec<TcpStream> = of_control.chain(of_metrics).collect();
    for (address, path) in [(&control, "/v1/state"), (&metrics, "/metrics")] {
        let answer = response(send(address, &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n")));
        assert!(answer.starts_with("HTTP/1.1 200"), "{path}: {answer}");
    }
    idle.into_iter().for_each(|stream| drop(response(stream)));
    let answer = response(waiting);
    assert!(answer.contains("acked == 1"), "{answer}");
    assert!(server.wait().expect("it ends, because waiting closes its input").success());
}
