//! `tribunal serve --registry`.

use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock, mpsc};

use tribunal_engine::client::block_on;
use tribunal_registry::Registry;
use tribunal_serve::SCHEMAS_FILE;
use tribunal_stage::Address;
use tribunal_stage::http::{self, Call};

/// A schema registry on a thread of its own, until the process ends.
pub(super) struct Served {
    port: u16,
    registry: Arc<OnceLock<Registry>>,
}

impl Served {
    /// Takes the port, and touches no file yet.
    pub(super) fn listen(port: u16) -> io::Result<Served> {
        let (registry, (bound, binding)) = (Arc::<OnceLock<Registry>>::default(), mpsc::channel());
        let opened = Arc::clone(&registry);
        let respond = async move |call: Call| match opened.get() {
            Some(registry) => registry.respond(&call.method, &call.path, &call.body),
            None => http::problem(503, "the registry is starting"),
        };
        std::thread::Builder::new().name("registry".to_owned()).spawn(move || {
            block_on(async {
                _ = bound.send(http::serve(&Address::default(), port, None, respond).await);
                std::future::pending::<()>().await;
            });
        })?;
        let port = binding.recv().map_err(io::Error::other)?.map_err(|error| {
            io::Error::other(format!(
                "cannot listen on port {port}: {error}; give --registry a free port, or 0"
            ))
        })?;
        Ok(Served { port, registry })
    }

    /// Begins to serve, and returns the line that says where. The cluster must have locked `data`.
    pub(super) fn open(self, data: Option<&Path>) -> io::Result<String> {
        let kept = data.map(|data| Registry::open(&data.join(SCHEMAS_FILE))).transpose()?;
        self.registry.get_or_init(|| kept.unwrap_or_default());
        Ok(format!("registry: http://{}\n", Address::default().with_port(self.port)))
    }
}
