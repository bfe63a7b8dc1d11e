//! Keeps copies of the new and the previous release where only root can change them, and installs either one.

use crate::manifest::sha256;
use crate::{Error, Installer, MAX_PACKAGE_SIZE, Package, STAGED_PACKAGE, files};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

/// The path of the binary in each tree.
pub const PROGRAM: &str = "usr/bin/quorumscale";
/// The directories that a release installs. The configuration in `etc` belongs to the operator.
const INSTALLED: [&str; 2] = ["lib", "usr"];

pub struct Trees {
    /// The verified copy of the package.
    pub package: PathBuf,
    /// The package's contents.
    pub new: PathBuf,
    /// The files that those replace. The systemd units have this path too.
    previous: PathBuf,
    work: PathBuf,
    root: PathBuf,
    staged: PathBuf,
    /// The inode and change time at which the installed binary last matched the new one, which saves reading both.
    matched: Option<(u64, i64, i64)>,
}

impl Trees {
    pub fn new(installer: &Installer) -> Self {
        let work = installer.status_path().with_file_name("work");
        Self {
            package: work.join("package"),
            new: work.join("new"),
            previous: installer.root.join("usr/lib/quorumscale/previous"),
            work,
            root: installer.root.clone(),
            staged: installer.staging_dir().join(STAGED_PACKAGE),
            matched: None,
        }
    }

    /// Copies the staged package and verifies the copy, because the server could change the original afterward.
    pub fn take_package(&self, expected: &Package) -> Result<(), Error> {
        let mut staged = files::open_untrusted(&self.staged)?.take(MAX_PACKAGE_SIZE);
        // The staged file could be a hard link to one that the server cannot read.
        DirBuilder::new().recursive(true).mode(0o700).create(&self.new).map_err(Error::at(&self.new))?;
        let copied = File::create_new(&self.package).and_then(|mut copy| io::copy(&mut staged, &mut copy));
        expected.check(copied.and_then(|_| File::open(&self.package)).map_err(Error::at(&self.package))?)
    }

    /// Saves the files that the new tree replaces, and syncs both trees.
    pub fn save_previous(&self) -> Result<(), Error> {
        let program = self.new.join(PROGRAM);
        program.metadata().map_err(Error::at(&program))?;
        files::replace(&self.previous, |saved| {
            for path in list(&self.new)?.iter().filter(|path| exists(&self.root.join(path))) {
                create_parent(&saved.join(path))?;
                link(&self.root.join(path), &saved.join(path))?;
            }
            sync(saved).and_then(|()| sync(&self.work))
        })
    }

    pub fn install_new(&self) -> Result<(), Error> {
        self.install(&self.new, copy)
    }

    /// Also removes the files that only the new release has.
    pub fn install_previous(&self) -> Result<(), Error> {
        self.install(&self.previous, link)?;
        let new = list(&self.new).map_err(Error::at(&self.new))?;
        let mut added = new.iter().filter(|path| !exists(&self.previous.join(path)));
        added.try_for_each(|path| files::remove(&self.root.join(path)))
    }

    fn install(&self, tree: &Path, duplicate: fn(&Path, &Path) -> io::Result<()>) -> Result<(), Error> {
        for path in list(tree).map_err(Error::at(tree))? {
            files::replace(&self.root.join(&path), |temporary| {
                create_parent(temporary)?;
                duplicate(&tree.join(&path), temporary)
            })?;
        }
        Ok(())
    }

    /// Returns true if the installed binary is the new one, and the previous one is still saved.
    pub fn is_new_installed(&mut self) -> bool {
        let stamp = self.root.join(PROGRAM).metadata().ok().map(|it| (it.ino(), it.ctime(), it.ctime_nsec()));
        if !exists(&self.previous) {
            self.matched = None;
        } else if stamp != self.matched {
            self.matched = stamp.filter(|_| self.is_installed(&self.new));
        }
        self.matched.is_some()
    }

    pub fn is_either_installed(&mut self) -> bool {
        self.is_new_installed() || self.is_installed(&self.previous)
    }

    fn is_installed(&self, tree: &Path) -> bool {
        let digest = |tree: &Path| File::open(tree.join(PROGRAM)).and_then(sha256).ok();
        digest(tree).is_some_and(|expected| digest(&self.root) == Some(expected))
    }

    pub fn remove(&mut self) -> Result<(), Error> {
        self.matched = None;
        files::remove(&self.previous)?;
        files::remove(&self.work)
    }
}

/// Returns the relative paths of a tree's files and links.
fn list(tree: &Path) -> io::Result<Vec<PathBuf>> {
    let mut pending: Vec<PathBuf> = INSTALLED.iter().map(PathBuf::from).filter(|it| exists(&tree.join(it))).collect();
    let mut found = Vec::new();
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(tree.join(&directory))? {
            let entry = entry?;
            let list = if entry.file_type()?.is_dir() { &mut pending } else { &mut found };
            list.push(directory.join(entry.file_name()));
        }
    }
    Ok(found)
}

fn sync(path: &Path) -> io::Result<()> {
    if path.is_symlink() {
        return Ok(());
    }
    if path.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| sync(&entry?.path()))?;
    }
    File::open(path)?.sync_all()
}

fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

fn create_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)
}

/// Prefers a hard link, so that a rollback also works on a full disk.
fn link(from: &Path, to: &Path) -> io::Result<()> {
    fs::hard_link(from, to).or_else(|_| copy(from, to))
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_symlink() {
        return symlink(fs::read_link(from)?, to);
    }
    fs::copy(from, to)?;
    File::open(to)?.sync_all()
}
