//! Tests for configuration loading and diagnostics.

mod acme;
mod console;
mod declarations;
mod dns;
mod funnel;
mod fuzz;
mod keys;
mod lists;
mod lookup;
mod new_replica;
mod oidc;
mod secret_files;
mod sections;
mod servers;
mod spelling;
mod stateful_set;

use super::{Config, Environment, Notice, load};
use std::path::{Path, PathBuf};

/// Returns an environment without files or variables.
fn empty_environment() -> Environment {
    Environment { env: Default::default(), directories: Vec::new(), root: false, package: None }
}

fn with_env<const N: usize>(env: [(&str, &str); N]) -> Environment {
    Environment { env: env.map(|(k, v)| (k.into(), v.into())).into(), ..empty_environment() }
}

/// A configuration file in a temporary directory.
struct File {
    dir: tempfile::TempDir,
    path: PathBuf,
}

fn file(text: &str) -> File {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("config.yaml");
    std::fs::write(&path, text).unwrap();
    File { dir, path }
}

/// Loads a valid configuration.
fn loaded(text: &str) -> Config {
    loaded_with(text, &empty_environment())
}

fn loaded_with(text: &str, environment: &Environment) -> Config {
    load(Some(&file(text).path), environment).unwrap_or_else(|error| panic!("{error}")).config
}

/// Returns the error message for an invalid configuration.
fn refused(text: &str) -> String {
    load(Some(&file(text).path), &empty_environment()).expect_err("the configuration should be rejected").to_string()
}

fn notes(text: &str) -> Vec<Notice> {
    load(Some(&file(text).path), &empty_environment()).unwrap_or_else(|error| panic!("{error}")).notes
}

fn warnings(text: &str) -> Vec<String> {
    let warning = |note| if let Notice::Warning(text) = note { Some(text) } else { None };
    notes(text).into_iter().filter_map(warning).collect()
}

fn project() -> &'static Path {
    quorumscale_testing::project_root()
}
