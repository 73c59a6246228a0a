//! TLS and SASL: the settings that people already have, their certificates and keys, and the messages of a login.
//!
//! Its only sockets are those to a token endpoint. Keys and nonces come from the operating system, so nothing here runs in a
//! simulation. No error and no `Debug` output has a password, a key or a token.

mod algorithm;
pub mod authority;
mod client;
pub mod http;
pub mod jaas;
mod login;
mod scram;
pub mod server;
mod settings;
pub mod store;
#[cfg(test)]
mod testing;
pub mod tls;
pub mod token;
mod verifier;

pub use client::{ClientSecurity, Security};
pub use login::{Credentials, Login};
pub use settings::is_setting;

/// Bytes from the operating system's generator.
///
/// # Panics
/// If the system has none. Nothing could be protected then.
#[must_use]
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    aws_lc_rs::rand::SecureRandom::fill(&aws_lc_rs::rand::SystemRandom::new(), &mut bytes)
        .expect("the operating system gives random numbers");
    bytes
}
