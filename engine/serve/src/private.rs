//! The files of a secured cluster are its owner's: whoever can read a log needs no ACL.

use std::fs;
use std::io;
use std::path::Path;

use tribunal_engine::driver::real::{LOST_AND_FOUND, is_log_name};

/// The rights of the group and of others.
#[cfg(unix)]
const OF_OTHERS: u32 = 0o077;

/// From now on, only its owner can use what this process creates. A process calls this before it opens a secured cluster or node.
pub fn keep_new_files_private() {
    #[cfg(unix)]
    rustix::process::umask(rustix::fs::Mode::RWXG | rustix::fs::Mode::RWXO);
}

fn cannot_restrict(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!(
        "cannot keep other users out of {}, which belongs to a secured cluster: {error}; make this user its owner, or use a \
         directory that this user owns",
        path.display()
    ))
}

/// Takes the rights of the group and of others from a file or a directory, if it exists.
pub(super) fn restrict(path: &Path) -> io::Result<()> {
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt as _;
        let restricted = fs::metadata(path).and_then(|status| match status.permissions().mode() {
            mode if mode & OF_OTHERS == 0 => Ok(()),
            mode => fs::set_permissions(path, fs::Permissions::from_mode(mode & !OF_OTHERS)),
        });
        if let Some(error) = restricted.err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            return Err(cannot_restrict(path, &error));
        }
    }
    Ok(())
}

/// The same for a node's directory and all in it. Of links, only those in the place of a partition's log are followed.
pub(super) fn restrict_node(directory: &Path) -> io::Result<()> {
    let mut folders = vec![directory.to_owned()];
    while let Some(folder) = folders.pop() {
        restrict(&folder)?;
        let is_top = folder == directory;
        let entries = match fs::read_dir(&folder).and_then(Iterator::collect::<io::Result<Vec<_>>>) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries.map_err(|error| cannot_restrict(&folder, &error))?,
        };
        for entry in entries.iter().filter(|entry| entry.file_name() != LOST_AND_FOUND) {
            let (path, kind) = (entry.path(), entry.file_type()?);
            if kind.is_dir() || is_top && is_log_name(&entry.file_name().to_string_lossy()) && path.is_dir() {
                folders.push(path);
            } else if kind.is_file() {
                restrict(&path)?;
            }
        }
    }
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    #[test]
    fn a_log_on_another_disk_becomes_private_and_the_target_of_another_link_does_not() {
        let root = std::env::temp_dir().join(format!("tribunal-serve-{}-private", std::process::id()));
        let folders = ["node", "node/orders-0", "moved", "foreign"];
        let paths = folders.map(|name| [root.join(name), root.join(name).join("file")]);
        for [folder, file] in &paths {
            fs::create_dir_all(folder).and_then(|()| fs::write(file, "")).unwrap();
            fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(0o644)).unwrap();
        }
        for (target, link) in
            [("moved", "node/orders-1"), ("foreign", "node/backup"), ("foreign", "moved/more-1")]
        {
            symlink(root.join(target), root.join(link)).unwrap();
        }
        restrict_node(&root.join("node")).unwrap();
        let modes = paths.map(|pair| pair.map(|path| path.metadata().unwrap().permissions().mode() & 0o777));
        assert_eq!(modes, [[0o700, 0o600], [0o700, 0o600], [0o700, 0o600], [0o755, 0o644]]);
        fs::remove_dir_all(root).unwrap();
    }
}
