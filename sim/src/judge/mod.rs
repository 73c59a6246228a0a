//! What a finished run means: which setting explains what checkers found ([`promise`]), how records were lost
//! ([`chain`]), its figures ([`measure`]), what [`watchdog`]s report, what is kept of it ([`summary`]), and what a page shows of it ([`exhibit`]).

pub mod chain;
pub mod exhibit;
pub mod invariant;
pub mod measure;
pub mod promise;
mod sites;
pub(crate) mod situation;
mod state;
mod stored;
pub mod summary;
pub mod watchdog;

#[cfg(test)]
mod tests;
