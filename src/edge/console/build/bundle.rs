//! Builds the policy editor and the font from npm packages, in a copy of `bundle/`.

use crate::{Files, fingerprint, read_sources, read_tree, write_tree};
use std::path::Path;
use std::process::Command;
use std::{env, fmt, fs, io};

/// `required` fails the build if the bundle cannot be built, and `skip` never runs npm.
const MODE: &str = "QUORUMSCALE_CONSOLE_BUNDLE";

/// Replaces the license notices. `tools/package/lib.sh` refuses to package a server that contains this text.
const NO_BUNDLE: &str = "This console was built without its npm packages.\n";

/// The short timeouts keep an offline build from waiting for minutes.
const INSTALL: &str = "ci --include=dev --include=optional --ignore-scripts --no-audit --no-fund --prefer-offline \
                       --fetch-retries=1 --fetch-retry-mintimeout=1000 --fetch-timeout=60000";

/// Returns the bundle's files. If they cannot be built, this warns, and the console works without them.
pub fn build(work: &Path) -> io::Result<Files> {
    println!("cargo::rerun-if-env-changed={MODE}");
    let mode = env::var(MODE).unwrap_or_default();
    match mode.as_str() {
        "skip" => {}
        "" | "required" => match compile(work) {
            Ok(files) => return Ok(files),
            Err(Error::Io(error)) => return Err(error),
            Err(error) if mode == "required" => {
                println!("cargo::error=cannot build the console's policy editor, and {MODE} is \"required\": {error}");
            }
            Err(error) => {
                println!("cargo::warning=the console will use a plain policy editor and the system font: {error}");
                schedule_retry(&error, work);
            }
        },
        _ => println!("cargo::error={MODE} must be \"required\" or \"skip\", got {mode:?}"),
    }
    Ok(Files::from([("licenses.txt".into(), NO_BUNDLE.into())]))
}

fn compile(work: &Path) -> Result<Files, Error> {
    let manifests = Files::from([read_source("package.json")?, read_source("package-lock.json")?]);
    let mut sources = Files::from([read_source("build.js")?]);
    sources.extend(read_sources("bundle/editor")?.into_iter().map(|(name, bytes)| (format!("editor/{name}"), bytes)));
    run_if_changed(work, &manifests, "npm", INSTALL)?;
    run_if_changed(&work.join("src"), &sources, "node", "build.js")?;
    Ok(read_tree(&work.join("src/dist"))?)
}

fn read_source(name: &str) -> io::Result<(String, Vec<u8>)> {
    println!("cargo::rerun-if-changed=bundle/{name}");
    Ok((name.into(), fs::read(Path::new("bundle").join(name))?))
}

/// Runs a program in a fresh directory with these inputs, unless it has already succeeded with them.
fn run_if_changed(directory: &Path, inputs: &Files, program: &'static str, arguments: &str) -> Result<(), Error> {
    let stamp = directory.join(format!(".done-{}", fingerprint(inputs)));
    if stamp.exists() {
        return Ok(());
    }
    write_tree(directory, inputs)?;
    let output = Command::new(program).args(arguments.split_whitespace()).current_dir(directory).output();
    let output = output.map_err(|error| Error::Missing(program, error))?;
    if !output.status.success() {
        let log = String::from_utf8_lossy(&output.stderr);
        return Err(Error::Failed(program, log.lines().take(5).collect::<Vec<_>>().join(" ")));
    }
    Ok(fs::write(stamp, "")?)
}

/// Has Cargo try again once Node.js may have been installed, or on the next build after any other failure.
fn schedule_retry(error: &Error, work: &Path) {
    if let Error::Missing(..) = error {
        println!("cargo::rerun-if-env-changed=PATH");
        let path = env::var_os("PATH").unwrap_or_default();
        for directory in env::split_paths(&path).filter(|directory| directory.ends_with("bin") && directory.is_dir()) {
            println!("cargo::rerun-if-changed={}", directory.display());
        }
    } else {
        // Cargo treats a file that does not exist as changed.
        println!("cargo::rerun-if-changed={}", work.join("retry").display());
        println!("cargo::warning=every build will try again, unless you set {MODE}=skip");
    }
}

enum Error {
    Missing(&'static str, io::Error),
    Failed(&'static str, String),
    Io(io::Error),
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(program, error) => {
                write!(f, "cannot run {program}: {error}. Install Node.js 18 or later with npm, and build again")
            }
            Self::Failed(program, log) => write!(f, "{program} failed: {log}"),
            Self::Io(error) => error.fmt(f),
        }
    }
}
