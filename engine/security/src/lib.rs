//! TLS and SASL: the settings that people already have, their certificates and keys, and the messages of a login.
//!
//! It owns no socket. Keys and nonces come from the operating system, so nothing here runs in a simulation. No error and no `Debug`
//! output has a password, a key or a token.

mod client;
pub mod jaas;
mod login;
mod scram;
mod settings;
pub mod store;
pub mod tls;
mod verifier;

pub use client::{ClientSecurity, Security};
pub use login::{Credentials, Login};
pub use settings::is_setting;
