//! The paths of a replica's files on this machine, and the files that exist there already.

use super::super::context::Context;
use super::super::error::Error;
use super::initial_settings::InitialSettings;
use quorumscale_cluster::NEW_CLUSTER;
use quorumscale_config::Config;
use quorumscale_settings::INITIAL_SETTINGS;
use rustix::fs::Access;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, chown, lchown};
use std::path::{Path, PathBuf};

/// The packaged example configuration, which is safe to overwrite.
const EXAMPLE: &str = include_str!("../../../packaging/deb/config.yaml");

/// The kernel's limit on the length of a socket path, excluding the trailing NUL.
const MAX_SOCKET_PATH: usize = 107;

/// The paths of a replica's files.
#[derive(Clone, Debug)]
pub(in crate::cli) struct ReplicaPaths {
    pub(in crate::cli) config: PathBuf,
    pub(in crate::cli) data_dir: PathBuf,
    pub(in crate::cli) unix_socket: PathBuf,
    /// Whether these are the paths of the package's service.
    pub(in crate::cli) is_packaged: bool,
}

impl ReplicaPaths {
    /// Returns the paths of the package's service. If a configuration file is given, returns paths
    /// next to that file.
    pub(in crate::cli) fn find(context: &Context<'_>) -> Result<Self, Error> {
        let env = &context.environment.env;
        let in_env = || ["QUORUMSCALE_CONFIG", "HEADSCALE_CONFIG"].iter().find_map(|name| env.get(*name));
        let named = context.globals.config.clone();
        let named = named.or_else(|| in_env().filter(|path| !path.is_empty()).map(PathBuf::from));
        let package = context.environment.package.clone();
        let config = named.or_else(|| package.as_ref().map(|directory| directory.join("config.yaml")));
        let config = config.ok_or_else(|| Error::message("specify the configuration file to create with -c FILE"))?;
        let config = std::path::absolute(&config).unwrap_or(config);
        let directory = config.parent().unwrap_or(Path::new("/")).to_owned();
        let is_packaged = package.as_ref() == Some(&directory);
        let (data_dir, unix_socket) = match is_packaged {
            true => ("/var/lib/quorumscale".into(), "/run/quorumscale/quorumscale.sock".into()),
            false => (directory.join("data"), directory.join("quorumscale.sock")),
        };
        let paths = Self { config, data_dir, unix_socket, is_packaged };
        if paths.unix_socket.as_os_str().len() > MAX_SOCKET_PATH {
            return Err(Error::message(format!(
                "the socket path {} exceeds the limit of {MAX_SOCKET_PATH} bytes: choose a shorter directory path",
                paths.unix_socket.display()
            )));
        }
        Ok(paths)
    }

    /// Creates the directories, and checks that this user may write there.
    pub(in crate::cli) fn prepare(&self) -> Result<(), Error> {
        for directory in [self.config.parent().unwrap_or(Path::new("/")), self.data_dir.as_path()] {
            let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
            let usable = created.and_then(|()| Ok(rustix::fs::access(directory, Access::WRITE_OK)?));
            usable.map_err(|error| {
                Error::message(format!(
                    "cannot write to {}: {error}. Run this command as root, or use a directory that you own with -c \
                     DIRECTORY/config.yaml",
                    directory.display()
                ))
            })?;
        }
        Ok(())
    }

    /// Returns true if the configuration file exists and is not the example. Compares bytes, so that a file in any
    /// encoding is protected.
    fn has_own_config(&self) -> bool {
        fs::read(&self.config).is_ok_and(|bytes| bytes != EXAMPLE.as_bytes())
    }

    /// Describes the files left by another server or an earlier attempt, one per line.
    pub(in crate::cli) fn existing_files(&self) -> Vec<String> {
        let mut found = Vec::new();
        if self.has_own_config() {
            found.push(format!("{} (configuration)", self.config.display()));
        }
        if self.has_data() {
            found.push(format!("{} (data)", self.data_dir.display()));
        }
        found
    }

    /// Returns whether a server has written data here.
    pub(in crate::cli) fn has_data(&self) -> bool {
        fs::read_dir(&self.data_dir).is_ok_and(|mut entries| entries.next().is_some())
    }

    /// Moves a server's data to another directory, and returns its path.
    pub(in crate::cli) fn move_data_aside(&self) -> Result<PathBuf, Error> {
        let now = quorumscale_state::Time::now().0 / 1000;
        let destination = PathBuf::from(format!("{}.before-{now}", self.data_dir.display()));
        let moved = || {
            let before = fs::metadata(&self.data_dir)?;
            fs::rename(&self.data_dir, &destination)?;
            fs::DirBuilder::new().mode(0o700).create(&self.data_dir)?;
            if rustix::process::geteuid().is_root() {
                chown(&self.data_dir, Some(before.uid()), Some(before.gid()))?;
            }
            io::Result::Ok(())
        };
        moved().map_err(|error| {
            Error::message(format!("moving {} to {}: {error}", self.data_dir.display(), destination.display()))
        })?;
        Ok(destination)
    }

    /// Returns the user and group of the server, if the current user is root and the data belongs
    /// to another user.
    pub(in crate::cli) fn server_user(&self) -> Option<(u32, u32)> {
        let owner = fs::metadata(&self.data_dir).ok()?;
        (rustix::process::geteuid().is_root() && owner.uid() != 0).then(|| (owner.uid(), owner.gid()))
    }

    /// Writes and loads the configuration. An invalid one is not installed. An existing file is
    /// renamed and kept.
    pub(in crate::cli) fn write_config(&self, context: &mut Context<'_>, text: &str) -> Result<Config, Error> {
        let new = self.config.with_extension("yaml.new");
        let group = self.server_user().map(|(_, group)| (0, group));
        self.write(&new, text, if group.is_some() { 0o640 } else { 0o600 }, group)?;
        let loaded = quorumscale_config::load(Some(&new), &context.environment);
        let loaded = loaded.map_err(|error| {
            let _ = fs::remove_file(&new);
            Error::message(format!("the generated configuration is invalid: {error}"))
        })?;
        print_warnings(context, &loaded.notes);
        if self.has_own_config() {
            let old = self.unused_name_for_old_config();
            fs::rename(&self.config, &old).map_err(|error| failed(&old, &error))?;
            context.eprintln(&format!("Moved the previous configuration to {}", old.display()));
        }
        fs::rename(&new, &self.config).map_err(|error| failed(&self.config, &error))?;
        Ok(Config { file: Some(self.config.clone()), ..loaded.config })
    }

    /// Returns the first of `config.yaml.before`, `config.yaml.before-2` and so on that doesn't exist. The first file
    /// may be the only one that was written by hand.
    fn unused_name_for_old_config(&self) -> PathBuf {
        let (mut name, mut number) = (self.config.with_extension("yaml.before"), 1);
        while name.symlink_metadata().is_ok() {
            number += 1;
            name = self.config.with_extension(format!("yaml.before-{number}"));
        }
        name
    }

    /// Writes the cluster's secret to the default path, readable only by the server.
    pub(in crate::cli) fn write_secret(&self, secret: &str) -> Result<(), Error> {
        self.write(&self.data_dir.join("secret"), &format!("{secret}\n"), 0o600, self.server_user())
    }

    /// Allows the server to start one new cluster with this data directory.
    pub(in crate::cli) fn allow_new_cluster(&self) -> Result<(), Error> {
        self.write(&self.data_dir.join(NEW_CLUSTER), "", 0o600, self.server_user())
    }

    /// Leaves settings for the server to store in the cluster at its next start.
    pub(in crate::cli) fn write_initial_settings(&self, settings: InitialSettings) -> Result<(), Error> {
        let path = self.data_dir.join(INITIAL_SETTINGS);
        match settings.into_json() {
            Some(json) => self.write(&path, &json, 0o600, self.server_user()),
            // An earlier attempt may have left other choices.
            None if path.exists() => fs::remove_file(&path).map_err(|error| failed(&path, &error)),
            None => Ok(()),
        }
    }

    /// Transfers ownership of the files that root created in the data directory to the server's user.
    pub(in crate::cli) fn chown_data(&self) -> Result<(), Error> {
        let Some(owner) = self.server_user() else { return Ok(()) };
        chown_contents(&self.data_dir, owner).map_err(|error| failed(&self.data_dir, &error))
    }

    /// Replaces a file and syncs it to disk.
    fn write(&self, path: &Path, text: &str, mode: u32, owner: Option<(u32, u32)>) -> Result<(), Error> {
        let mut temporary = path.as_os_str().to_owned();
        temporary.push(".tmp");
        let temporary = PathBuf::from(temporary);
        let written = || {
            let _ = fs::remove_file(&temporary);
            let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
            // Sets the mode independently of the umask.
            file.set_permissions(fs::Permissions::from_mode(mode))?;
            if let Some((user, group)) = owner {
                chown(&temporary, Some(user), Some(group))?;
            }
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            fs::rename(&temporary, path)
        };
        written().map_err(|error| failed(path, &error))
    }
}

/// Changes the owner of everything in a directory, without following symbolic links.
fn chown_contents(directory: &Path, (user, group): (u32, u32)) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            chown_contents(&entry.path(), (user, group))?;
        }
        lchown(entry.path(), Some(user), Some(group))?;
    }
    Ok(())
}

fn failed(path: &Path, error: &io::Error) -> Error {
    Error::message(format!("writing {}: {error}", path.display()))
}

/// Prints the warnings about a new configuration.
fn print_warnings(context: &mut Context<'_>, notes: &[quorumscale_config::Notice]) {
    for note in notes {
        if let quorumscale_config::Notice::Warning(warning) = note {
            context.warn(warning);
        }
    }
}
