//! Builds the C libraries that tests load into other programs with `LD_PRELOAD`.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Compiles `tests/support/NAME.c` unless another test already has, and returns the library's path.
pub fn compile(name: &str) -> PathBuf {
    let source = format!("{}/tests/support/{name}.c", env!("CARGO_MANIFEST_DIR"));
    let mut hasher = DefaultHasher::new();
    std::fs::read(&source).expect("the source is readable").hash(&mut hasher);
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let library = cache.join(format!("{name}-{:x}.so", hasher.finish()));
    if !library.exists() {
        // Other tests may be compiling or loading it at the same time.
        let dir = tempfile::tempdir_in(cache).expect("a directory");
        let partial = dir.path().join(name);
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-O1", "-o"]).arg(&partial).args([&source, "-ldl"]);
        let output = compiler.output().expect("cc is installed");
        assert!(output.status.success(), "cc failed: {}", String::from_utf8_lossy(&output.stderr));
        std::fs::rename(partial, &library).expect("the target directory is writable");
    }
    library
}
