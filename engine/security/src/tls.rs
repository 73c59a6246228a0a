//! Encrypts a connection, and explains why that has failed.

use std::io;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::sign::SingleCertAndKey;
use rustls::version::{TLS12, TLS13};
use rustls::{AlertDescription, CertificateError, ClientConfig, Error, SupportedProtocolVersion};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;

use crate::algorithm;
use crate::store::Identity;
use crate::verifier::{ShortKey, Verifier};
pub use crate::verifier::{Trust, Verification};

/// The versions of TLS that are offered.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the versions are named")]
pub enum Versions {
    Both,
    Tls12,
    Tls13,
}

impl Versions {
    pub(crate) fn list(self) -> &'static [&'static SupportedProtocolVersion] {
        static BOTH: [&SupportedProtocolVersion; 2] = [&TLS13, &TLS12];
        match self {
            Versions::Both => &BOTH,
            Versions::Tls12 => &BOTH[1..],
            Versions::Tls13 => &BOTH[..1],
        }
    }
}

pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// The client's side of TLS.
#[derive(Clone)]
pub struct Connector {
    tls: TlsConnector,
    has_identity: bool,
    trust_setting: &'static str,
}

impl Connector {
    /// `trust_setting` is where an error tells the user to name the server's CA.
    ///
    /// # Errors
    /// rustls refuses the combination.
    pub fn new(
        verification: Verification,
        identity: Option<Identity>,
        versions: Versions,
        trust_setting: &'static str,
    ) -> Result<Connector, String> {
        let provider = provider();
        let verifier = Verifier { verification, algorithms: provider.signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(versions.list())
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let has_identity = identity.is_some();
        let config = match identity {
            Some(Identity(key)) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
            None => builder.with_no_client_auth(),
        };
        Ok(Connector { tls: Arc::new(config).into(), has_identity, trust_setting })
    }

    /// Does the handshake with `host`. What is written to the result must be flushed.
    ///
    /// # Errors
    /// The connection is lost, or one side refuses: see [`Connector::refusal`].
    pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        host: &str,
        stream: S,
    ) -> io::Result<impl AsyncRead + AsyncWrite + Unpin + use<S>> {
        let name = ServerName::try_from(host.to_owned())
            .map_err(|_| io::Error::new(io::ErrorKind::InvalidData, Error::UnsupportedNameType))?;
        self.tls.connect(name, stream).await
    }

    /// The cause and what to do, if an error would come again with the next connection. With TLS 1.3, a server refuses a client's
    /// certificate only after the handshake, so the first read can have such an error, too.
    #[must_use]
    pub fn refusal(&self, error: &io::Error) -> Option<String> {
        use AlertDescription as Alert;
        Some(match error.get_ref()?.downcast_ref::<Error>()? {
            Error::InvalidCertificate(problem) => self.of_certificate(problem),
            Error::AlertReceived(Alert::InternalError | Alert::UserCanceled | Alert::BadRecordMac) => {
                return None;
            }
            Error::AlertReceived(Alert::ProtocolVersion) | Error::PeerIncompatible(_) => {
                "it shares no TLS version or cipher suite with this client, which has TLS 1.2 and 1.3"
                    .to_owned()
            }
            Error::AlertReceived(alert) if self.has_identity => format!(
                "it has refused the TLS handshake ({alert:?}). Check that it trusts the client's certificate, and that this has \
                 not expired"
            ),
            Error::AlertReceived(alert) => format!(
                "it has refused the TLS handshake ({alert:?}). If it requires a client certificate, add one to the settings"
            ),
            Error::InvalidMessage(_) => "its response is not TLS. Check the port".to_owned(),
            Error::UnsupportedNameType => "TLS cannot be used with this host name".to_owned(),
            _ => return None,
        })
    }

    fn of_certificate(&self, problem: &CertificateError) -> String {
        use CertificateError as Problem;
        let untrusted = || {
            format!(
                "its certificate is from an unknown CA. Name that CA's certificate in {}",
                self.trust_setting
            )
        };
        let unsupported = |what: &str| {
            format!(
                "its certificate or that of a CA uses {what}, which is not supported. Issue it again with SHA-256, SHA-384 or \
                 SHA-512, and a key of {}",
                algorithm::KEYS
            )
        };
        match problem {
            Problem::UnsupportedSignatureAlgorithmContext { signature_algorithm_id: id, .. }
            | Problem::UnsupportedSignatureAlgorithmForPublicKeyContext { public_key_algorithm_id: id, .. } => {
                unsupported(&algorithm::identified(id))
            }
            Problem::Other(other) if other.0.is::<ShortKey>() => unsupported(&other.to_string()),
            Problem::UnknownIssuer | Problem::BadSignature => untrusted(),
            Problem::Expired | Problem::ExpiredContext { .. } => {
                "its certificate has expired. Renew it, or check this machine's clock".to_owned()
            }
            Problem::NotValidYet | Problem::NotValidYetContext { .. } => {
                "its certificate is not valid yet. Check this machine's clock".to_owned()
            }
            Problem::NotValidForNameContext { expected, presented } => {
                let names: Vec<&str> = presented.iter().map(|name| unwrapped(name)).collect();
                let others =
                    if names.is_empty() { String::new() } else { format!(", but for {}", names.join(", ")) };
                format!(
                    "its certificate is not for the host name {}{}. Connect by a name that it has, or add this one to it",
                    expected.to_str(),
                    others.replace(char::is_control, "?")
                )
            }
            // rustls passes these errors of webpki on without a type of its own.
            Problem::Other(other) if other.to_string().contains("CaUsedAsEndEntity") => untrusted(),
            Problem::Other(other) if other.to_string().contains("NameConstraintViolation") => {
                "its certificate has a name that its CA may not certify. Issue it again from another CA".to_owned()
            }
            Problem::Other(other) if other.to_string().contains("PathLenConstraintViolated") => {
                "its certificate is from a CA that the CA above it may not certify. Issue it again from another CA".to_owned()
            }
            other => format!("its certificate is not valid: {other}"),
        }
    }
}

/// `host` of `DnsName("host")` or `IpAddress(host)`.
fn unwrapped(name: &str) -> &str {
    name.split_once('(').map_or(name, |(_, inner)| inner.trim_end_matches(')').trim_matches('"'))
}
