//! Injects write and sync errors through a small library (`failing_disk.c`) that is preloaded into the server.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The kind of operation that fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failing {
    Syncs,
    Writes,
}

/// The error injector for one replica. It affects processes set up with [`FailingDisk::prepare`].
pub struct FailingDisk {
    library: PathBuf,
    data: PathBuf,
    switch: PathBuf,
}

impl FailingDisk {
    /// Creates an injector for the files under `data`. It keeps its own files in `dir`, which must be outside `data`.
    pub fn new(dir: &Path, data: &Path) -> FailingDisk {
        let library = super::preload::compile("failing_disk");
        FailingDisk { library, data: data.into(), switch: dir.join("failing-disk") }
    }

    /// Configures a command to preload the library.
    pub fn prepare(&self, command: &mut Command) {
        let others = command.get_envs().find_map(|(name, value)| value.filter(|_| name == "LD_PRELOAD"));
        let libraries = std::env::join_paths(others.into_iter().chain([self.library.as_os_str()]));
        command.env("LD_PRELOAD", libraries.expect("the paths contain no colon"));
        command.env("FAILING_DISK", &self.data).env("FAILING_DISK_SWITCH", &self.switch);
    }

    /// Starts failing the given operations.
    pub fn fail(&self, operations: Failing) {
        let letter = match operations {
            Failing::Syncs => "s",
            Failing::Writes => "w",
        };
        std::fs::write(&self.switch, letter).expect("the switch file is writable");
    }

    /// Makes syncs block until [`Self::heal`].
    pub fn hang(&self) {
        std::fs::write(&self.switch, "h").expect("the switch file is writable");
    }

    /// Stops injecting errors, and returns the failed calls with their paths.
    pub fn heal(&self) -> Vec<String> {
        std::fs::remove_file(&self.switch).expect("the switch file exists");
        let log = self.switch.with_extension("log");
        let failed = std::fs::read_to_string(&log).unwrap_or_default();
        let _ = std::fs::remove_file(log);
        failed.lines().map(str::to_owned).collect()
    }
}
