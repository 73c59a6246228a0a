//! `tribunal serve --control`.

use std::io;

use tokio::sync::mpsc::unbounded_channel;
use tribunal_engine::client::block_on;
use tribunal_serve::{ClusterPlan, Secured};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_stage::{Options, Stage, http};
use tribunal_try::faults::Control;

use super::Streams;

/// Serves until it is told to stop. Its data is temporary, so nothing is flushed. `lines` tell of its other ports.
pub(super) fn serve(
    plan: &ClusterPlan,
    options: Options,
    (port, lines): (u16, &str),
    while_stdin: bool,
    streams: &mut Streams<'_>,
) -> io::Result<Exit> {
    let (stop, mut stopped) = unbounded_channel();
    super::serve::on_end(while_stdin, move || stop.send(()).is_ok())?;
    block_on(async {
        let stage = Stage::start(plan, options).await.map_err(io::Error::other)?;
        let served = async {
            let control = Control::new(&stage);
            let token = stage.secured().map(Secured::control_token);
            let port =
                http::serve(stage.address(), port, token, async move |call| control.respond(call).await)
                    .await
                    .map_err(|error| {
                        io::Error::other(format!(
                            "cannot listen on port {port}: {error}; give --control a free port, or 0"
                        ))
                    })?;
            let proxy = |name: &str| {
                Some(format!("depends: {name}={}\n", stage.address().with_port(stage.proxy_port(name, 0)?)))
            };
            let proxies: String = stage.dependencies().iter().filter_map(|one| proxy(&one.name)).collect();
            let secure = super::serve::secure_line(stage.secured(), stage.bootstrap(0))?;
            stage.secured().map(Secured::write_control_header).transpose().map_err(|error| {
                io::Error::other(format!("cannot write the token of the control port for --secure: {error}"))
            })?;
            streams.show(&format!(
                "ready: bootstrap.servers={}\ncontrol: http://127.0.0.1:{port}\n{secure}{lines}{proxies}",
                stage.bootstrap(0)
            ))?;
            stopped.recv().await;
            Ok(Exit::Met)
        };
        let served = served.await;
        stage.close();
        served
    })
}
