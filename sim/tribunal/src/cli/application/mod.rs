//! `tribunal try`: a real application on trial.

mod arguments;
mod cluster;
mod result;
mod setup;

use std::io;
use std::pin::pin;
use std::rc::Rc;

use futures_util::future::{Either, select};
use tokio::sync::mpsc::unbounded_channel;
use tribunal_engine::client::block_on;
use tribunal_results::application::ApplicationTrial;
use tribunal_serve::{Level, start_log, use_small_pages};
use tribunal_sim::campaign::verdict::Exit;
use tribunal_try::faults::{STANDARD, TrialFile};
use tribunal_try::{Trial, faults};

pub(super) use self::arguments::Arguments;
use super::{Streams, files, signals};

async fn run(
    trial: &Rc<Trial>,
    file: &TrialFile,
    seed: u64,
    tell: &mut impl FnMut(&str),
) -> Result<ApplicationTrial, String> {
    tell(&format!("the brokers are at {}; waiting for the application", trial.stage.bootstrap(0)));
    trial.await_start().await?;
    tell("calm phase");
    trial.calm().await?;
    let faults = faults::play(trial, file, seed, &mut *tell).await?;
    Ok(trial.finish(&file.name, seed, &faults, tell).await)
}

/// Runs one trial.
pub(super) fn execute(arguments: &Arguments, streams: &mut Streams<'_>) -> io::Result<Exit> {
    if arguments.print {
        return streams.show(STANDARD).map(|()| Exit::Met);
    }
    let file = arguments.trial_file().map_err(io::Error::other)?;
    let setup = arguments.setup(&file).map_err(io::Error::other)?;
    let _claim = files::claim(&arguments.out)?;
    use_small_pages();
    start_log(Level::Error, false);
    let (stop, mut stopped) = unbounded_channel();
    signals::on_stop(move || stop.send(()).is_ok())?;
    let mut tell = |text: &str| _ = writeln!(streams.err, "{text}");
    let tried = block_on(async {
        let stage = arguments.stage(&file, setup.instances().count(), &mut tell).await?;
        let trial = Trial::start(&stage, setup).await.inspect_err(|_| stage.close())?;
        let result =
            match select(pin!(run(&trial, &file, arguments.seed, &mut tell)), pin!(stopped.recv())).await {
                Either::Left((result, _)) => result.map(Some),
                Either::Right(_) => Ok(None),
            };
        trial.close().await;
        stage.close();
        result
    });
    match tried {
        Ok(Some(trial)) => result::conclude(&trial, &arguments.out, arguments.json, streams),
        Ok(None) => {
            writeln!(streams.err, "tribunal: interrupted, so there is no verdict")?;
            Ok(Exit::Interrupted)
        }
        Err(problem) => Err(io::Error::other(problem)),
    }
}
