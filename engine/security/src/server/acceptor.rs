//! The server's side of TLS.

use std::io;
use std::sync::Arc;

use rustls::sign::SingleCertAndKey;
use rustls::{ServerConfig, SupportedCipherSuite};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsAcceptor;

use super::ListenerSettings;
use super::principal::Rules;
use crate::client;
use crate::store::Identity;
use crate::tls::provider;
use crate::verifier::ClientVerifier;

const CLIENT_AUTH: &str = "ssl.client.auth";

/// Encrypts the connections of a listener. Cheap to clone.
#[derive(Clone)]
pub struct Acceptor {
    tls: TlsAcceptor,
    /// None if a login names the user.
    rules: Option<Arc<Rules>>,
}

impl Acceptor {
    pub(super) fn new(settings: &ListenerSettings<'_>, logs_in: bool) -> Result<Acceptor, String> {
        let given = settings.given();
        let Identity(key) = client::identity(&given)?
            .ok_or("it needs a key and a certificate; set `ssl.keystore.location`")?;
        let mut offered = Arc::unwrap_or_clone(provider());
        if let Some(listed) = settings.get("ssl.cipher.suites") {
            let name = |suite: &SupportedCipherSuite| {
                suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_")
            };
            offered.cipher_suites.retain(|suite| listed.split(',').any(|one| one.trim() == name(suite)));
            if offered.cipher_suites.is_empty() {
                return Err(
                    "`ssl.cipher.suites` needs one with AES-GCM or ChaCha20, and for TLS 1.2 with ECDHE"
                        .to_owned(),
                );
            }
        }
        let builder = ServerConfig::builder_with_provider(offered.into())
            .with_protocol_versions(client::versions(&given)?.list())
            .map_err(|error| error.to_string())?;
        // KIP-684: with SASL, only the setting with the listener's prefix counts.
        let wanted = match logs_in {
            true => settings.file.get(&settings.own(CLIENT_AUTH)).map(|value| value.trim()),
            false => settings.get(CLIENT_AUTH),
        };
        let builder = match wanted.unwrap_or("none").to_lowercase().as_str() {
            "none" => builder.with_no_client_auth(),
            wanted @ ("requested" | "required") => {
                // With the system's roots, whoever buys a certificate would get in.
                let trust = client::truststore(&given)?.ok_or(
                    "`ssl.client.auth` needs the CA of the clients' certificates; set `ssl.truststore.location`",
                )?;
                let verifier =
                    ClientVerifier::new(trust, wanted == "required").map_err(|error| error.to_string())?;
                builder.with_client_cert_verifier(Arc::new(verifier))
            }
            _ => return Err(format!("`{CLIENT_AUTH}` must be one of none, requested, required")),
        };
        let rules = Rules::new(settings.get("ssl.principal.mapping.rules").unwrap_or("DEFAULT"))?;
        let config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(key)));
        Ok(Acceptor { tls: Arc::new(config).into(), rules: (!logs_in).then(|| Arc::new(rules)) })
    }

    /// Does the handshake, and names the user if a certificate does. What is written to the stream must be flushed.
    ///
    /// # Errors
    /// The connection is lost; `InvalidData` if one side refuses, or the client does not speak TLS.
    pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> io::Result<(impl AsyncRead + AsyncWrite + Unpin + use<S>, Option<String>)> {
        let stream = self.tls.accept(stream).await?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let user = self.rules.as_ref().zip(certificate).map(|(rules, certificate)| rules.user(certificate));
        let user = user.transpose().map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
        Ok((stream, user))
    }
}
