//! The certificate of the gateway, and the environment with which an unchanged application trusts it.
//!
//! librdkafka with a statically linked OpenSSL reads no variable. For Python, `sitecustomize.py` makes up for that. In other languages,
//! such an application must set `ssl.ca.location`.

use std::env::{join_paths, split_paths, var_os};
use std::error::Error;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use p12_keystore::{Certificate, KeyStore, KeyStoreEntry};
use pem::{EncodeConfig, LineEnding, Pem};
use tribunal_security::authority::Authority;
use tribunal_security::store::{Password, Source};

use crate::stage::LOOPBACK;

/// Java's default. The store has no secret.
const STORE_PASSWORD: &str = "changeit";
const NODE: &str = "NODE_EXTRA_CA_CERTS";
const PYTHON: &str = "PYTHONPATH";
const JAVA: &str = "JAVA_TOOL_OPTIONS";

/// How an application trusts the stage's CA, in addition to the roots of the system.
#[derive(Clone, Debug)]
pub struct Trust {
    /// The certificate of the CA, in PEM.
    pub ca: PathBuf,
    /// For the environment of the application.
    pub variables: Vec<(String, OsString)>,
}

fn in_pem(certificates: &[Vec<u8>]) -> String {
    let blocks: Vec<Pem> = certificates.iter().map(|der| Pem::new("CERTIFICATE", der.clone())).collect();
    pem::encode_many_config(&blocks, EncodeConfig::new().set_line_ending(LineEnding::LF))
}

fn in_pkcs12(certificates: &[Vec<u8>]) -> Result<Vec<u8>, p12_keystore::error::Error> {
    let mut store = KeyStore::new();
    for (index, certificate) in certificates.iter().flat_map(|der| Certificate::from_der(der)).enumerate() {
        store.add_entry(&index.to_string(), KeyStoreEntry::Certificate(certificate));
    }
    store.writer(STORE_PASSWORD).encryption_iterations(1).mac_iterations(1).write()
}

/// Those that Node.js is told to trust already.
fn extras_of_node() -> Option<Vec<Vec<u8>>> {
    let source = Source::file(NODE, Path::new(&var_os(NODE)?)).ok()?;
    Some(
        source
            .certificates(Password { name: NODE, value: None })
            .ok()?
            .iter()
            .map(|der| der.to_vec())
            .collect(),
    )
}

impl Trust {
    /// Writes the files of a new CA to a folder. Also returns the gateway's key and certificate, which are in no file.
    pub(crate) fn new(folder: &Path, advertised: &str) -> Result<(Trust, String), Box<dyn Error>> {
        let authority = Authority::new("Tribunal CA")?;
        let identity = authority.issue("broker", &["localhost", LOOPBACK, advertised])?;
        let own = vec![pem::parse(authority.certificate())?.into_contents()];
        let system = rustls_native_certs::load_native_certs().certs;
        let all: Vec<Vec<u8>> = own.iter().cloned().chain(system.iter().map(|der| der.to_vec())).collect();
        let folder = std::path::absolute(folder.join("trust"))?;
        fs::create_dir(&folder)?;
        let write = |name: &str, content: &[u8]| {
            let path = folder.join(name);
            fs::write(&path, content).map(|()| path)
        };
        let ca = write("ca.crt", in_pem(&own).as_bytes())?;
        let bundle = write("bundle.crt", in_pem(&all).as_bytes())?;
        let extras =
            write("node.crt", in_pem(&[own, extras_of_node().unwrap_or_default()].concat()).as_bytes())?;
        let store = write("truststore.p12", &in_pkcs12(&all)?)?;
        write("sitecustomize.py", include_bytes!("sitecustomize.py"))?;
        let modules = var_os(PYTHON).filter(|paths| !paths.is_empty());
        let modules = join_paths([folder].into_iter().chain(modules.iter().flat_map(split_paths)))?;
        let mut java = var_os(JAVA).unwrap_or_default();
        java.push(format!(
            " -Djavax.net.ssl.trustStore=\"{}\" -Djavax.net.ssl.trustStoreType=PKCS12 -Djavax.net.ssl.trustStorePassword={STORE_PASSWORD}",
            store.display()
        ));
        let variables = [
            ("KAFKA_SSL_CA_LOCATION", ca.clone().into()),
            ("SSL_CERT_FILE", bundle.into()),
            (NODE, extras.into()),
            (JAVA, java),
            (PYTHON, modules),
        ];
        Ok((
            Trust { ca, variables: variables.map(|(name, value)| (name.to_owned(), value)).into() },
            identity,
        ))
    }
}
