//! Remedies for store errors caused by the host's configuration. The data is intact in these cases, so replacing the
//! disk or the replica wouldn't help.

/// RocksDB passes on the operating system's message but not its error number. The first match wins.
const REMEDIES: [(&str, &str); 6] = [
    ("Too many open files in system", "raise the system-wide open file limit (sysctl fs.file-max)"),
    ("Too many open files", "raise the open file limit (LimitNOFILE= in the systemd unit, or ulimit -n)"),
    ("File too large", "raise the file size limit (LimitFSIZE= in the systemd unit, or ulimit -f)"),
    ("quota exceeded", "raise the disk quota of the user that runs this replica"),
    (
        "Permission denied",
        "make the user that runs this replica the owner of the data directory and its files (chown -R)",
    ),
    ("Read-only file system", "check the kernel log for disk errors, and remount the data directory read-write"),
];

/// Returns the remedy for an error message, or `None` if it doesn't match a known cause.
pub fn for_setting(error: &str) -> Option<&'static str> {
    REMEDIES.iter().find(|(cause, _)| error.contains(cause)).map(|(_, remedy)| *remedy)
}

/// Returns the remedy for a failed write or sync.
pub fn for_write(error: &str) -> &'static str {
    for_setting(error).unwrap_or("free up disk space, or repair or replace the disk")
}

#[cfg(test)]
mod tests {
    use super::super::{open_error, read_error};
    use super::*;
    use std::io::Error;
    use std::path::Path;

    #[test]
    fn host_setting_is_not_corruption() {
        for (number, remedy) in [
            (libc::ENFILE, "fs.file-max"),
            (libc::EMFILE, "LimitNOFILE"),
            (libc::EFBIG, "LimitFSIZE"),
            (libc::EDQUOT, "disk quota of the user"),
            (libc::EACCES, "chown"),
            (libc::EROFS, "mount"),
        ] {
            let error = Error::from_raw_os_error(number);
            assert!(for_write(&error.to_string()).contains(remedy), "{error}");
            for error in [open_error, read_error].map(|kind| kind(Path::new("data"), &error)) {
                let text = error.to_string();
                assert!(text.contains(remedy) && !text.contains("replace"), "{text}");
            }
        }
        assert!(for_write(&Error::from_raw_os_error(libc::EIO).to_string()).contains("repair or replace"));
    }
}
