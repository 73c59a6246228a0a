//! One connection to PostgreSQL: its messages, and simple queries.

use std::future::poll_fn;
use std::io;

use bytes::{Buf as _, Bytes, BytesMut};
use fallible_iterator::FallibleIterator as _;
use postgres_protocol::message::backend::{DataRowBody, ErrorResponseBody, Header, Message};
use postgres_protocol::message::frontend;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tribunal_engine::driver::{Clock as _, Network, Platform};
use tribunal_engine::time::{Duration, Instant, Timestamp};
use tribunal_security::tls::Connector;

use super::{PostgresConfig, login};
use crate::Error;
use crate::capture::{Lsn, Table};
use crate::limits::MESSAGE_BYTES_MAX;

/// So much of a larger one says what it is about.
const START_BYTES: usize = 64;
/// The `application_name`.
pub(super) const APPLICATION: &str = "tribunal connect";
/// For connecting, and for a query that waits for nobody.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The tag of CopyBothResponse, which the parser does not know.
const COPY_BOTH: u8 = b'W';

/// Values are read as text, so their format must not depend on the server's settings.
const SESSION: [(&str, &str); 16] = [
    ("application_name", APPLICATION),
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO"),
    ("IntervalStyle", "iso_8601"),
    ("TimeZone", "UTC"),
    ("extra_float_digits", "3"),
    ("bytea_output", "hex"),
    ("lc_monetary", "C"),
    ("standard_conforming_strings", "on"),
    // A policy that hides rows fails the snapshot, and does not shorten it.
    ("row_security", "off"),
    ("statement_timeout", "0"),
    // The catalog queries are short, but look expensive to the planner.
    ("jit", "off"),
    // The lock on a slot ends within a minute after its connector's host has vanished.
    ("tcp_keepalives_idle", "30"),
    ("tcp_keepalives_interval", "10"),
    ("tcp_keepalives_count", "3"),
    ("idle_in_transaction_session_timeout", "0"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Ordinary,
    Replication,
}

pub(super) struct Connection<P: Platform> {
    clock: P::Clock,
    stream: <P::Network as Network>::Stream,
    tls: Option<Connector>,
    /// `PostgreSQL at HOST:PORT`.
    pub(super) name: String,
    received: BytesMut,
    unsent: BytesMut,
    is_copying: bool,
    /// The SQLSTATE of the last error.
    pub(super) error_code: String,
}

/// A string constant, in the only form that replication commands take.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

pub(super) fn lsn(text: &str) -> Result<Lsn, Error> {
    pg_walstream::parse_lsn(text)
        .map_err(|_| Error::Fatal(format!("PostgreSQL has sent `{text}` in place of a position")))
}

pub(super) fn too_large(Table { schema, name, .. }: &Table, advice: &str) -> Error {
    Error::Fatal(format!(
        "a row of the table {schema}.{name} is larger than {} MiB. {advice}",
        MESSAGE_BYTES_MAX >> 20
    ))
}

/// The values of a row; `None` for NULL.
pub(super) fn values(row: &DataRowBody) -> io::Result<Vec<Option<&[u8]>>> {
    row.ranges().map(|range| Ok(range.and_then(|range| row.buffer().get(range)))).collect()
}

fn failure(name: &str, tls: Option<&Connector>, error: &io::Error) -> Error {
    match tls.and_then(|tls| tls.refusal(error)) {
        Some(cause) => Error::Fatal(format!("cannot connect to {name}: {cause}")),
        None => Error::Retriable(format!("the connection to {name} was lost: {error}")),
    }
}

impl<P: Platform> Connection<P> {
    pub(super) async fn open(
        platform: &P,
        config: &PostgresConfig,
        mode: Mode,
    ) -> Result<Connection<P>, Error> {
        let (mut attempt, mut refusal) = (0, None);
        loop {
            let mut connection = Connection::connect(platform, config).await?;
            let is_loopback =
                P::Network::address(&connection.stream).is_some_and(|peer| peer.to_canonical().is_loopback());
            let attempts = config.tls.attempts(is_loopback);
            let Some(tls) = attempts.get(attempt) else {
                return Err(refusal.unwrap_or_else(|| connection.lacks_tls()));
            };
            attempt += 1;
            if let Some(tls) = tls {
                if !connection.offers_tls().await? {
                    continue;
                }
                let encrypting = P::Network::encrypt(connection.stream, tls, &config.address.host);
                let encrypted = connection.clock.timeout(TIMEOUT, encrypting).await.flatten();
                connection.stream =
                    encrypted.map_err(|error| failure(&connection.name, Some(tls), &error))?;
                connection.tls = Some((*tls).clone());
            }
            match connection.start(config, mode).await {
                // pg_hba.conf may admit the other kind of connection.
                Err(error) if connection.error_code == "28000" => refusal = refusal.or(Some(error)),
                started => return started.map(|()| connection),
            }
        }
    }

    async fn connect(platform: &P, config: &PostgresConfig) -> Result<Connection<P>, Error> {
        let (clock, name) = (platform.clock(), format!("PostgreSQL at {}", config.address));
        let stream = clock.timeout(TIMEOUT, platform.network().connect(&config.address)).await.flatten();
        let stream =
            stream.map_err(|error| Error::Retriable(format!("cannot connect to {name}: {error}")))?;
        Ok(Connection {
            clock: clock.clone(),
            stream,
            tls: None,
            name,
            received: BytesMut::new(),
            unsent: BytesMut::new(),
            is_copying: false,
            error_code: String::new(),
        })
    }

    /// Reads exactly one byte, so that nothing that was sent before the handshake is taken for encrypted (CVE-2021-23222).
    async fn offers_tls(&mut self) -> Result<bool, Error> {
        self.send(|buffer| {
            frontend::ssl_request(buffer);
            Ok(())
        })
        .await?;
        match self
            .clock
            .timeout(TIMEOUT, self.stream.read_u8())
            .await
            .flatten()
            .map_err(|error| self.lost(&error))?
        {
            b'S' => Ok(true),
            b'N' => Ok(false),
            b'E' => Err(self.lost(&io::Error::other("the server cannot take a connection now"))),
            _ => Err(self.unreadable("it is not PostgreSQL's protocol")),
        }
    }

    fn lacks_tls(&self) -> Error {
        Error::Fatal(format!(
            "{} has no TLS, so no login was sent. Set ssl=on there, or database.sslmode=disable to send the password and all \
             rows unencrypted",
            self.name
        ))
    }

    async fn start(&mut self, config: &PostgresConfig, mode: Mode) -> Result<(), Error> {
        let own = [("user", config.user.as_str()), ("database", config.database.as_str())];
        let parameters = own
            .into_iter()
            .chain(SESSION)
            .chain((mode == Mode::Replication).then_some(("replication", "database")));
        self.send(|buffer| frontend::startup_message(parameters, buffer)).await?;
        self.clock
            .clone()
            .timeout(TIMEOUT, login::log_in(self, config))
            .await
            .map_err(|error| self.lost(&error))?
    }

    pub(super) fn now(&self) -> Instant {
        self.clock.now().mono
    }

    pub(super) fn wall(&self) -> Timestamp {
        self.clock.now().wall
    }

    pub(super) async fn sleep(&self, time: Duration) {
        self.clock.sleep(time).await;
    }

    fn lost(&self, error: &io::Error) -> Error {
        failure(&self.name, self.tls.as_ref(), error)
    }

    pub(super) fn unreadable(&self, problem: impl std::fmt::Display) -> Error {
        Error::Fatal(format!(
            "cannot read what {} has sent: {problem}. Check database.hostname and database.port",
            self.name
        ))
    }

    fn refusal(&mut self, body: &ErrorResponseBody) -> Error {
        let field = |kind: u8| {
            let found = body.fields().find(|field| Ok(field.type_() == kind)).ok().flatten();
            found.map(|field| String::from_utf8_lossy(field.value_bytes()).into_owned()).unwrap_or_default()
        };
        self.error_code = field(b'C');
        let (code, name) = (&self.error_code, &self.name);
        let parts = [field(b'M'), field(b'D'), field(b'H')];
        let said: Vec<&str> =
            parts.iter().map(|part| part.trim_end_matches('.')).filter(|part| !part.is_empty()).collect();
        let said = said.join(". ");
        match code.split_at_checked(2).unwrap_or_default() {
            ("28", _) => Error::Fatal(format!(
                "{name} has refused the login: {said}. Check database.user, database.password and the server's pg_hba.conf"
            )),
            ("3D", _) => Error::Fatal(format!("{name}: {said}. Check database.dbname")),
            ("42", "501") => Error::Fatal(format!(
                "{name}: {said}. The user needs REPLICATION, SELECT on the captured tables, and BYPASSRLS if they have row-level security"
            )),
            // Connections, conflicts, resources, shutdowns, and a slot that is in use.
            ("08" | "40" | "57", _) | ("53", "100" | "200" | "300") | ("55", "006" | "P03") => {
                Error::Retriable(format!("the connection to {name} has failed: {said}"))
            }
            _ => Error::Fatal(format!("{name}: {said} (SQLSTATE {code})")),
        }
    }

    pub(super) async fn send(
        &mut self,
        write: impl FnOnce(&mut BytesMut) -> io::Result<()>,
    ) -> Result<(), Error> {
        write(&mut self.unsent)
            .map_err(|error| Error::Fatal(format!("cannot send a message to {}: {error}", self.name)))?;
        while !self.unsent.is_empty() {
            let sending =
                poll_fn(|context| P::Network::poll_send(&mut self.stream, context, &mut self.unsent));
            let sent = self.clock.timeout(TIMEOUT, sending).await.flatten();
            if sent.map_err(|error| self.lost(&error))? == 0 {
                return Err(self.lost(&io::ErrorKind::WriteZero.into()));
            }
        }
        self.clock.timeout(TIMEOUT, self.stream.flush()).await.flatten().map_err(|error| self.lost(&error))
    }

    async fn fill(&mut self) -> Result<(), Error> {
        match poll_fn(|context| P::Network::poll_receive(&mut self.stream, context, &mut self.received)).await
        {
            Ok(0) => Err(self.lost(&io::Error::other("the server has closed it"))),
            received => received.map(drop).map_err(|error| self.lost(&error)),
        }
    }

    /// The tag and the length of the first message, once all of it has arrived, or the start of a row that is too large.
    fn complete(&self) -> Result<Option<(u8, usize)>, Error> {
        let Some(header) = Header::parse(&self.received).map_err(|error| self.unreadable(error))? else {
            return Ok(None);
        };
        let length = header.len().unsigned_abs() as usize + 1;
        if length > MESSAGE_BYTES_MAX && !b"Dd".contains(&header.tag()) {
            return Err(self.unreadable("it is not PostgreSQL's protocol"));
        }
        let needed = if length > MESSAGE_BYTES_MAX { START_BYTES } else { length };
        Ok((self.received.len() >= needed).then_some((header.tag(), length)))
    }

    /// The start of the next message's body, if it is a row that is too large.
    pub(super) fn oversized(&self) -> Option<&[u8]> {
        let (_, length) = self.complete().ok()??;
        (length > MESSAGE_BYTES_MAX).then(|| &self.received[5..START_BYTES])
    }

    /// Waits up to `limit` for more bytes, unless a message has arrived.
    pub(super) async fn wait(&mut self, limit: Duration) -> Result<(), Error> {
        if self.complete()?.is_some() {
            return Ok(());
        }
        self.clock.clone().timeout(limit, self.fill()).await.unwrap_or(Ok(()))
    }

    /// The next message, if it has arrived.
    pub(super) fn take(&mut self) -> Result<Option<Message>, Error> {
        while let Some((tag, length)) = self.complete()? {
            if length > MESSAGE_BYTES_MAX {
                return Err(
                    self.unreadable(format_args!("a message is larger than {} MiB", MESSAGE_BYTES_MAX >> 20))
                );
            }
            if tag == COPY_BOTH {
                self.received.advance(length);
                self.is_copying = true;
                return Ok(None);
            }
            match Message::parse(&mut self.received).map_err(|error| self.unreadable(error))? {
                Some(Message::ErrorResponse(body)) => return Err(self.refusal(&body)),
                Some(Message::NoticeResponse(_) | Message::ParameterStatus(_)) => {}
                message => return Ok(message),
            }
        }
        Ok(None)
    }

    pub(super) async fn next(&mut self) -> Result<Message, Error> {
        loop {
            match self.take()? {
                Some(message) => return Ok(message),
                None => self.fill().await?,
            }
        }
    }

    pub(super) async fn send_query(&mut self, sql: &str) -> Result<(), Error> {
        self.send(|buffer| frontend::query(sql, buffer)).await
    }

    /// The rows that are left of the answer to a query.
    async fn rows(&mut self) -> Result<Vec<DataRowBody>, Error> {
        let mut rows = Vec::new();
        loop {
            match self.next().await? {
                Message::ReadyForQuery(_) => return Ok(rows),
                Message::DataRow(row) => rows.push(row),
                _ => {}
            }
        }
    }

    /// Makes the connection usable after a query has failed.
    pub(super) async fn recover(&mut self) -> Result<(), Error> {
        self.timely_rows().await.map(drop)
    }

    async fn timely_rows(&mut self) -> Result<Vec<DataRowBody>, Error> {
        self.clock.clone().timeout(TIMEOUT, self.rows()).await.map_err(|error| self.lost(&error))?
    }

    pub(super) async fn query_rows(&mut self, sql: &str) -> Result<Vec<DataRowBody>, Error> {
        self.send_query(sql).await?;
        self.timely_rows().await
    }

    /// The rows of a query that may wait for other sessions, with the empty text for NULL.
    pub(super) async fn query_patiently<const N: usize>(
        &mut self,
        sql: &str,
    ) -> Result<Vec<[String; N]>, Error> {
        self.send_query(sql).await?;
        let rows = self.rows().await?;
        let texts = |row: &DataRowBody| {
            let values = values(row).map_err(|error| self.unreadable(error))?.into_iter();
            let texts: Vec<String> =
                values.map(|value| String::from_utf8_lossy(value.unwrap_or_default()).into_owned()).collect();
            texts.try_into().map_err(|_| self.unreadable("a row has the wrong number of columns"))
        };
        rows.iter().map(texts).collect()
    }

    pub(super) async fn query<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>, Error> {
        self.clock
            .clone()
            .timeout(TIMEOUT, self.query_patiently(sql))
            .await
            .map_err(|error| self.lost(&error))?
    }

    pub(super) async fn query_one<const N: usize>(&mut self, sql: &str) -> Result<[String; N], Error> {
        self.query(sql).await?.pop().ok_or_else(|| self.unreadable("a query has returned no row"))
    }

    /// Sends a command after which both sides send CopyData.
    pub(super) async fn begin_copy(&mut self, command: &str) -> Result<(), Error> {
        self.send_query(command).await?;
        while self.take()?.is_some() || !self.is_copying {
            if self.complete()?.is_none() {
                self.clock
                    .clone()
                    .timeout(TIMEOUT, self.fill())
                    .await
                    .map_err(|error| self.lost(&error))??;
            }
        }
        Ok(())
    }

    pub(super) async fn send_copy_data(&mut self, data: Bytes) -> Result<(), Error> {
        self.send(|buffer| frontend::CopyData::new(data).map(|message| message.write(buffer))).await
    }

    /// Waits until the server has read everything, and closes its end.
    pub(super) async fn close(mut self) {
        let goodbye = |buffer: &mut BytesMut| {
            frontend::terminate(buffer);
            Ok(())
        };
        if self.send(goodbye).await.is_ok() {
            while self.is_copying && self.fill().await.is_ok() {
                self.received.clear();
            }
        }
    }
}
