//! `tribunal serve`: a cluster for real clients.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use tribunal_engine::config::text::Text;
use tribunal_engine::driver::real::{FileLimit, Publish};
use tribunal_engine::id::NodeId;
use tribunal_exporter::{Board, Server};
use tribunal_serve::{
    ClusterPlan, Data, Ending, Level, NodePlan, Open, Problem, Running, Secured, ServeError,
    ServerProperties, Wake, hear_at, keep_new_files_private, start_log, use_small_pages,
};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_stage::{Access, Dependency, Options};

use super::Streams;
use super::registry::Served;
use super::signals::on_stop;

/// The arguments of `tribunal serve`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  tribunal serve                                     three brokers on 127.0.0.1:9092, 9093, 9094; each is also a
                                                     controller, on 9095, 9096, 9097
  tribunal serve --port 0                            use free ports; the ready line lists them
  tribunal serve --data ./cluster                    keep the data across restarts
  tribunal serve --config min.insync.replicas=2      set a Kafka broker setting (see `tribunal explain`)
  tribunal serve --brokers 6 --racks a,b,c           two brokers in each of three racks
  tribunal serve --metrics 9404                      let Prometheus scrape 127.0.0.1:9404
  tribunal serve --control 9090                      inject faults from tests (docs/control-port.md)
  tribunal serve --registry 8081                     also serve a schema registry
  tribunal serve --secure ./secure                   require TLS and a login, with ACLs (docs/security.md)
  tribunal serve --judge                             use the defaults that Kafka client test suites expect
  tribunal serve --node 1 --config server.properties run one node of a multi-process cluster

When all brokers are ready, it prints one line to stdout:
  ready: bootstrap.servers=127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094
Point any Kafka client there:  kcat -b 127.0.0.1:9092 -L

Ctrl-C or SIGTERM shuts the cluster down gracefully and flushes its logs. A second Ctrl-C exits immediately;
acknowledged records are kept, and the next start runs log recovery.

Without --data, the data is in a temporary directory that is deleted on shutdown, so log.dirs is refused.

Exit codes: 0 graceful shutdown, 2 could not start (port in use, another node's directory, invalid setting; nothing
            was changed), 70 a bug in tribunal, 130 stopped by a second Ctrl-C")]
pub(super) struct Arguments {
    /// Number of brokers
    #[arg(long, value_name = "N", default_value_t = 3, conflicts_with = "node",
        value_parser = clap::value_parser!(u16).range(1..=i64::from(ClusterPlan::BROKERS_MAX)))]
    brokers: u16,
    /// Number of brokers that are also controllers: 1, 3 or 5. Default: the number found in --data, otherwise 3 (1 with
    /// fewer than 3 brokers)
    #[arg(long, value_name = "N", value_parser = ["1", "3", "5"], conflicts_with = "node")]
    controllers: Option<String>,
    /// Racks, separated by commas. Brokers are assigned to them in turn (broker.rack)
    #[arg(long, value_name = "NAMES", value_delimiter = ',', conflicts_with = "node")]
    racks: Vec<String>,
    /// Port of the first broker; the others follow, then the controllers. 0: any free ports
    #[arg(long, value_name = "PORT", default_value_t = 9092, conflicts_with = "node")]
    port: u16,
    /// Data directory, kept across restarts
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// A broker setting, or a file of them in the format of server.properties. Can be repeated
    #[arg(long, value_name = "KEY=VALUE|FILE")]
    config: Vec<String>,
    /// A file of broker settings in the format of server.properties. Can be repeated
    #[arg(long, value_name = "FILE")]
    properties: Vec<PathBuf>,
    /// Use the defaults that client test suites expect: topics are created on first use, with 4 partitions and 3 replicas
    #[arg(long, conflicts_with = "node")]
    judge: bool,
    /// Run a single node of a cluster, configured by --config FILE
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(i32).range(0..))]
    node: Option<i32>,
    /// Cluster id. Default: derived from controller.quorum.voters, fetched from a controller, or read from a single controller's
    /// data directory
    #[arg(long, value_name = "ID", requires = "node")]
    cluster_id: Option<String>,
    /// Serve metrics for Prometheus at http://ADDR/metrics. A port alone listens on 127.0.0.1
    #[arg(long, value_name = "ADDR")]
    metrics: Option<String>,
    /// Open a control port on 127.0.0.1, to inject faults and inspect the cluster from tests. With --secure, it needs a token. 0: any
    /// free port
    #[arg(long, value_name = "PORT", conflicts_with_all = ["node", "data"])]
    control: Option<u16>,
    /// Put a proxy in front of a TCP service, so that the control port can give it faults. Can be repeated
    #[arg(long, value_name = "NAME=HOST:PORT", requires = "control")]
    depends: Vec<String>,
    /// Serve a schema registry on 127.0.0.1. With --data, its schemas are kept. 0: any free port
    #[arg(long, value_name = "PORT", conflicts_with = "node")]
    registry: Option<u16>,
    /// Require TLS and a login (SASL_SSL), with ACLs. Certificates, users and client settings are written to DIR, and reused. Default:
    /// `secure` in the data directory
    #[arg(long, value_name = "DIR", conflicts_with = "node")]
    secure: Option<Option<PathBuf>>,
    /// Shut down when stdin ends, so that the cluster does not outlive the process that started it
    #[arg(long)]
    while_stdin: bool,
    /// Log level for stderr
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "info")]
    log_level: Level,
}

/// Serves until it is told to stop.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    use_small_pages();
    start_log(arguments.log_level, streams.err_style.colour);
    let board = Board::default();
    let metrics = match arguments.metrics.as_deref().map(|address| serve_metrics(address, &board)).transpose()
    {
        Ok(metrics) => metrics,
        Err(problem) => return super::refuse(streams, &problem),
    };
    let Some(planned) = plan(arguments, streams)? else { return Ok(Exit::Usage) };
    if arguments.secure.is_some() || matches!(&planned, Planned::Node(plan) if plan.is_secured()) {
        keep_new_files_private();
    }
    // clap would repeat the value, which may be a URL with a password.
    let dependencies =
        match arguments.depends.iter().map(|text| text.parse()).collect::<Result<Vec<Dependency>, _>>() {
            Ok(dependencies) => dependencies,
            Err(problem) => return super::refuse(streams, &format!("--depends: {problem}")),
        };
    let registry = arguments.registry.map(Served::listen).transpose()?;
    let registry = || registry.map_or(Ok(String::new()), |served| served.open(arguments.data.as_deref()));
    let metrics_line =
        metrics.map(|address| format!("metrics: http://{address}/metrics\n")).unwrap_or_default();
    let publish = metrics.map(|_| -> Publish { Arc::new(move |snapshot| board.publish(snapshot)) });
    if let (Some(control), Planned::Cluster(plan, _)) = (arguments.control, &planned) {
        let options = Options {
            first_port: arguments.port,
            clients: 1,
            on_event: tribunal_serve::hear(),
            publish,
            access: Access { dependencies, ..Access::default() },
        };
        return super::control::serve(
            plan,
            options,
            (control, &(metrics_line + &registry()?)),
            arguments.while_stdin,
            streams,
        );
    }
    let open = match planned.open() {
        Ok(open) => open,
        Err(error) => {
            writeln!(streams.err, "tribunal: {error}")?;
            return Ok(Exit::Usage);
        }
    };
    let brokers = open.bootstrap();
    let bootstrap: Vec<String> = brokers.iter().map(ToString::to_string).collect();
    let secure = secure_line(open.secured.as_ref(), &bootstrap.join(","))?;
    let lines = secure + &metrics_line + &registry()?;
    let mut running = match Running::start(open, &hear_at(&brokers), publish.as_ref()) {
        Ok(running) => running,
        Err(error) => {
            writeln!(streams.err, "tribunal: {error}")?;
            return Ok(Exit::Usage);
        }
    };
    let waker = running.waker();
    on_end(arguments.while_stdin, move || waker.send(Wake::Interrupted).is_ok())?;
    if running.wait_until_ready() {
        write!(streams.out, "ready: bootstrap.servers={}\n{lines}", bootstrap.join(","))?;
        streams.out.flush()?;
        running.wait();
    }
    Ok(match running.stop() {
        Ending::Clean => Exit::Met,
        Ending::Failed => Exit::Usage,
        Ending::Bug => Exit::Internal,
    })
}

/// With `--secure`, writes the settings of clients, and returns the line that says where they are.
pub(super) fn secure_line(secured: Option<&Secured>, bootstrap: &str) -> io::Result<String> {
    let directory = secured.map(|secured| secured.write_client_settings(bootstrap)).transpose();
    let directory = directory.map_err(|error| {
        io::Error::other(format!("cannot write the client settings of --secure: {error}"))
    })?;
    Ok(directory.map(|directory| format!("secure: {}\n", directory.display())).unwrap_or_default())
}

/// Starts the server for `--metrics`, and answers where it listens.
fn serve_metrics(given: &str, board: &Board) -> Result<SocketAddr, String> {
    let bound = match given.trim_start_matches(':').parse::<u16>() {
        Ok(port) => Server::bind(&format!("{}:{port}", Ipv4Addr::LOCALHOST)),
        Err(_) => Server::bind(given),
    };
    let started = bound.and_then(|server| {
        let address = server.address();
        server.start(board.clone()).map(|()| address)
    });
    started.map_err(|error| {
        format!("cannot serve metrics on {given:?}: {error}; give --metrics a free port, such as 9404 or 0.0.0.0:9404")
    })
}

/// Reads the settings; `None` if they have problems, which are printed.
fn plan(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Option<Planned>> {
    let mut problems = Vec::new();
    let mut properties = properties(arguments, &mut problems)?;
    let planned = match arguments.node {
        Some(node) => {
            let (cluster_id, data) = (arguments.cluster_id.clone(), arguments.data.clone());
            NodePlan::new(NodeId(node), properties, cluster_id, data).map(Box::new).map(Planned::Node)
        }
        None => {
            let data = Data::of(arguments.data.clone(), &mut properties).unwrap_or_else(|problem| {
                problems.push(problem);
                Data::Temporary
            });
            let controllers = arguments.controllers.as_ref().and_then(|count| count.parse().ok());
            // With a control port, clients reach the brokers through a gateway, which has the ports.
            let port = if arguments.control.is_some() { 0 } else { arguments.port };
            let plan = |properties| {
                ClusterPlan::new(arguments.brokers, controllers, port, properties, arguments.judge)
            };
            let plan = match &arguments.secure {
                Some(directory) => ClusterPlan::secure(directory.clone(), properties, plan),
                None => plan(properties),
            };
            plan.and_then(|plan| plan.with_racks(&arguments.racks))
                .map(|plan| Planned::Cluster(Box::new(plan), data))
        }
    };
    match planned {
        Ok(planned) if problems.is_empty() => Ok(Some(planned)),
        planned => {
            problems.extend(planned.err().unwrap_or_default());
            for problem in &problems {
                writeln!(streams.err, "{problem}")?;
            }
            Ok(None)
        }
    }
}

enum Planned {
    Cluster(Box<ClusterPlan>, Data),
    Node(Box<NodePlan>),
}

impl Planned {
    fn open(&self) -> Result<Open, ServeError> {
        match self {
            Planned::Node(plan) => plan.open(),
            Planned::Cluster(plan, data) => {
                for folder in plan.left_out(data) {
                    let folder = folder.display();
                    tracing::warn!(
                        "{folder} belongs to a broker that is no longer in this cluster; raise --brokers to include it"
                    );
                }
                plan.open(data)
            }
        }
    }
}

/// Everything that was given, files before flags, so that a flag can change what a file says.
fn properties(arguments: &Arguments, problems: &mut Vec<Problem>) -> io::Result<ServerProperties> {
    let mut properties = ServerProperties::default();
    let is_setting = |text: &&String| text.contains('=') && !Path::new(text).exists();
    let named = arguments.config.iter().filter(|text| !is_setting(text)).map(PathBuf::from);
    for path in named.chain(arguments.properties.iter().cloned()) {
        let text =
            FileLimit::SETTINGS.read(&path).and_then(|bytes| Text::decode(&bytes).map_err(io::Error::other));
        let text = text.map_err(|error| super::files::named(&path, &error))?;
        if let Some(what) = tribunal_settings::ignored_by_java(&text) {
            tracing::warn!(
                "{}: {what}, but Tribunal does not; save the file as UTF-8 without the mark",
                path.display()
            );
        }
        let added = properties.add_file(&path.display().to_string(), &text.content);
        problems.extend(added.err().unwrap_or_default());
    }
    for text in arguments.config.iter().filter(is_setting) {
        problems.extend(properties.add_flag(text).err());
    }
    Ok(properties)
}

/// [`on_stop`], and with `while_stdin` the end of stdin calls `stop` too.
pub(super) fn on_end(while_stdin: bool, stop: impl Fn() -> bool + Clone + Send + 'static) -> io::Result<()> {
    on_stop(stop.clone())?;
    if while_stdin {
        std::thread::Builder::new().name("stdin".to_owned()).spawn(move || {
            // An error ends it too.
            _ = io::copy(&mut io::stdin(), &mut io::sink());
            stop();
        })?;
    }
    Ok(())
}
