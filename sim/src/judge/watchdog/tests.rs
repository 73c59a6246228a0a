//! Each watchdog, on a run that is changed to have what it looks for.
