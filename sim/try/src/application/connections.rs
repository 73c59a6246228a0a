//! Which processes of a command have connected to the brokers, from `/proc`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use tribunal_process::Group;

fn read(process: &Path, file: &str) -> String {
    fs::read_to_string(process.join(file)).unwrap_or_default()
}

fn is_connected(process: &Path, ports: &[u16]) -> bool {
    let tables = read(process, "net/tcp") + &read(process, "net/tcp6");
    let socket = |row: &str| {
        let fields: Vec<&str> = row.split_whitespace().collect();
        let port = u16::from_str_radix(fields.get(2)?.rsplit_once(':')?.1, 16).ok()?;
        ports.contains(&port).then_some(format!("socket:[{}]", fields.get(9)?))
    };
    let sockets: BTreeSet<String> = tables.lines().filter_map(socket).collect();
    let mut files = fs::read_dir(process.join("fd"))
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|file| fs::read_link(file.path()).ok());
    files.any(|file| file.to_str().is_some_and(|name| sockets.contains(name)))
}

/// The names of the programs that a shell or another launcher runs side by side, and that have no connection to these ports. The helpers
/// of a process that has one are not among them.
pub(super) fn unconnected(group: &Group, ports: &[u16]) -> Vec<String> {
    let with_parent = |process: std::path::PathBuf| {
        let parent = read(&process, "status")
            .lines()
            .find_map(|line| Some(process.with_file_name(line.strip_prefix("PPid:")?.trim())));
        (is_connected(&process, ports), parent.unwrap_or_default(), process)
    };
    let all: Vec<_> = group.members().map(with_parent).collect();
    let is_launcher = |process: &Path| all.iter().any(|(_, parent, _)| parent == process);
    let is_client = |process: &Path| all.iter().any(|(is_connected, _, own)| *is_connected && own == process);
    let others = all.iter().filter(|(is_connected, parent, process)| {
        !is_connected && !is_launcher(process) && !is_client(parent)
    });
    // If none is connected, the application is out of sight, as in a container.
    let is_seen = all.iter().any(|(is_connected, ..)| *is_connected);
    others.filter(|_| is_seen).map(|(.., process)| read(process, "comm").trim().to_owned()).collect()
}
