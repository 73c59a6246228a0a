//! What the tests of clients share: a TLS server in memory, and the files that `tests/files/make.sh` has made.

use std::sync::Arc;

use rustls::server::WebPkiClientVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::Security;
use crate::store::{Identity, Password, Source};
use crate::tls::provider;

pub(crate) const PASSWORD: &str = "hunter-store";
pub(crate) const NO_PASSWORD: Password<'_> = Password { name: "password", value: None };

pub(crate) fn path(name: &str) -> String {
    format!("{}/tests/files/{name}", env!("CARGO_MANIFEST_DIR"))
}

pub(crate) fn file(name: &str) -> Source {
    Source::file("file", path(name).as_ref()).unwrap()
}

/// The key of kafka.example, with one of its chains.
pub(crate) fn server(chain: &str) -> CertifiedKey {
    let chain = file(&format!("chains/{chain}.pem"));
    Identity::new(&file("chains/server.key"), Some(&chain), NO_PASSWORD, NO_PASSWORD).unwrap().0
}

/// A server that asks for a client's certificate if it has CAs for them.
pub(crate) fn acceptor(key: CertifiedKey, of_clients: Option<RootCertStore>) -> tokio_rustls::TlsAcceptor {
    let builder =
        ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().unwrap();
    let builder = match of_clients {
        None => builder.with_no_client_auth(),
        Some(roots) => builder.with_client_cert_verifier(
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider()).build().unwrap(),
        ),
    };
    Arc::new(builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(key)))).into()
}

/// Connects to such a server, and reads a byte.
pub(crate) fn handshake(
    settings: &[(&str, &str)],
    host: &str,
    key: CertifiedKey,
    of_clients: Option<RootCertStore>,
) -> Result<(), String> {
    let security = Security::new([("security.protocol", "SSL")].iter().chain(settings).copied())?;
    let (acceptor, (near, far)) = (acceptor(key, of_clients), tokio::io::duplex(1 << 16));
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    // The task's result keeps the server's end open.
    let _server = runtime.spawn(async move {
        let mut stream = acceptor.accept(far).into_fallible().await?;
        stream.write_u8(7).await.unwrap();
        Ok::<_, (std::io::Error, _)>(stream)
    });
    let tls = security.tls().unwrap();
    let read = runtime.block_on(async { tls.connect(host, near).await?.read_u8().await });
    read.map(|byte| assert_eq!(byte, 7))
        .map_err(|error| tls.refusal(&error).unwrap_or_else(|| panic!("{error}")))
}

#[track_caller]
pub(crate) fn assert_refused<T>(result: Result<T, String>, cause: &str) {
    let said = result.err().unwrap_or_else(|| panic!("expected a refusal with: {cause}"));
    assert!(said.contains(cause) && !said.contains("hunter"), "expected `{cause}` in: {said}");
}
