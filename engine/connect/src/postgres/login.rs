//! Logs in with a password: SCRAM-SHA-256, MD5, or plain text, as the server asks.

use std::io;

use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend::{password_message, sasl_initial_response, sasl_response};
use tribunal_engine::driver::Platform;

use super::PostgresConfig;
use super::connection::Connection;
use crate::Error;

pub(super) async fn log_in<P: Platform>(
    connection: &mut Connection<P>,
    config: &PostgresConfig,
) -> Result<(), Error> {
    let (password, name) = (config.password.as_bytes(), connection.name.clone());
    let failed = |error: io::Error| Error::Fatal(format!("the login to {name} has failed: {error}"));
    let mut scram: Option<ScramSha256> = None;
    loop {
        match (connection.next().await?, &mut scram) {
            (Message::ReadyForQuery(_), None) => return Ok(()),
            (Message::AuthenticationOk | Message::BackendKeyData(_), None) => {}
            (
                Message::AuthenticationCleartextPassword
                | Message::AuthenticationMd5Password(_)
                | Message::AuthenticationSasl(_),
                _,
            ) if password.is_empty() => {
                return Err(Error::Fatal(format!("{name} asks for a password; set database.password")));
            }
            (Message::AuthenticationCleartextPassword, None) => {
                connection.send(|buffer| password_message(password, buffer)).await?;
            }
            (Message::AuthenticationMd5Password(body), None) => {
                let hash = md5_hash(config.user.as_bytes(), password, body.salt());
                connection.send(|buffer| password_message(hash.as_bytes(), buffer)).await?;
            }
            (Message::AuthenticationSasl(_), None) => {
                let exchange = scram.insert(ScramSha256::new(password, ChannelBinding::unsupported()));
                connection
                    .send(|buffer| sasl_initial_response(SCRAM_SHA_256, exchange.message(), buffer))
                    .await?;
            }
            (Message::AuthenticationSaslContinue(body), Some(exchange)) => {
                exchange.update(body.data()).map_err(failed)?;
                connection.send(|buffer| sasl_response(exchange.message(), buffer)).await?;
            }
            (Message::AuthenticationSaslFinal(body), Some(exchange)) => {
                exchange.finish(body.data()).map_err(failed)?;
                scram = None;
            }
            _ => {
                return Err(Error::Fatal(format!(
                    "{name} asks for a login that is not supported; use scram-sha-256, md5 or password in its pg_hba.conf"
                )));
            }
        }
    }
}
