//! Compiles RocksDB, or copies the library from the cache.
//!
//! Most of the compile time of a RocksDB file is spent on the headers that all files share. The
//! files are therefore compiled in units of about twenty, which takes less than half of the time.
//! Builds below `opt-level = 3` halve the time again: see [`Optimization::Selective`].
//!
//! The sources are in the crate of the same name on crates.io. Cargo allows only one crate in a
//! build that links RocksDB, so that crate cannot be a dependency of this one. Instead, this script
//! asks Cargo for the directory of that crate, through a package that depends on it and is never
//! built (source/Cargo.toml). `cargo vendor --sync crates/librocksdb-sys/source/Cargo.toml`
//! includes the crate.
//!
//! `ROCKSDB_LIB_DIR` names a directory with a `librocksdb.a` to use instead. Otherwise, builds below
//! `opt-level = 3` use an installed RocksDB if pkg-config finds one that fits: see [`link_installed`].

use std::env;
use std::error::Error;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The number of units. With more units, the headers are compiled more often; with fewer, the
/// compiler needs more than 1.2 GB of memory for a unit.
const UNITS: usize = 18;

/// The memory that the compiler needs for a selective build in a single unit. It then instantiates
/// each template only once, which halves its CPU time.
const MEMORY_FOR_ONE_UNIT: u64 = 4500 << 20;
/// The memory to leave for each of Cargo's other jobs.
const MEMORY_PER_JOB: u64 = 2 << 30;

/// The fixed cost of a file, expressed as a number of source bytes. It is used to give all units
/// about the same compile time.
const COST_OF_A_FILE: u64 = 8_000;

/// The files that run for every key or byte that is written.
const HOT_FILES: [&str; 12] = [
    "db/dbformat.cc",
    "db/log_writer.cc",
    "db/memtable.cc",
    "db/write_batch.cc",
    "memory/arena.cc",
    "memtable/skiplistrep.cc",
    "table/block_based/block_builder.cc",
    "util/comparator.cc",
    "util/crc32c.cc",
    "util/crc32c_arm64.cc",
    "util/hash.cc",
    "util/xxhash.cc",
];

/// Optional features that only unused functions of the C API refer to. The linker discards those.
const UNUSED_FEATURES: [&str; 27] = [
    "db/db_impl/db_impl_follower.cc",
    "db/experimental.cc",
    "db/repair.cc",
    "env/fs_on_demand.cc",
    "table/sst_file_dumper.cc",
    "table/sst_file_reader.cc",
    "test_util/transaction_",
    "tools/",
    "utilities/agg_merge/",
    "utilities/backup/",
    "utilities/blob_db/",
    "utilities/cache_dump_",
    "utilities/cassandra/",
    "utilities/checkpoint/",
    "utilities/copy_engine/",
    "utilities/env_mirror.cc",
    "utilities/fault_injection_",
    "utilities/option_change_migration/",
    "utilities/persistent_cache/",
    "utilities/secondary_index/",
    "utilities/simulator_cache/",
    "utilities/sorted_run_builder/",
    "utilities/transactions/lock/",
    "utilities/transactions/optimistic_",
    "utilities/transactions/pessimistic_",
    "utilities/transactions/transaction_",
    "utilities/transactions/write_",
];

/// Headers that most units include.
const COMMON_HEADERS: &str = "#include <cstdint>\n#include \"db/db_impl/db_impl.h\"\n";

const LIBRARY: &str = "librocksdb.a";

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Clone, Copy, PartialEq, Hash)]
enum Optimization {
    /// Optimizes every file. Packages use this.
    Full,
    /// Optimizes [`HOT_FILES`] fully and the rest lightly, and omits [`UNUSED_FEATURES`].
    Selective,
}

fn main() -> Result<()> {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-changed=source/Cargo.lock");
    for name in ["ROCKSDB_LIB_DIR", "QUORUMSCALE_CACHE", "XDG_CACHE_HOME"] {
        println!("cargo:rerun-if-env-changed={name}");
    }
    let config = compiler_options();
    let directory = match env::var_os("ROCKSDB_LIB_DIR") {
        Some(directory) => PathBuf::from(directory),
        None => {
            let directory = PathBuf::from(required("OUT_DIR")?);
            let optimization = if required("OPT_LEVEL")? == "3" { Optimization::Full } else { Optimization::Selective };
            // Packages must run on machines without that library.
            if optimization == Optimization::Selective && link_installed(&directory).unwrap_or(false) {
                return Ok(());
            }
            provide(&config, optimization, &directory)?;
            directory
        }
    };
    println!("cargo:rustc-link-search=native={}", directory.display());
    println!("cargo:rustc-link-lib=static=rocksdb");
    link_cpp_library(&config)
}

/// Links the installed RocksDB if it has the minor version of the bindings and both compression
/// methods that existing stores use. `ROCKSDB_NO_PKG_CONFIG=1` turns this off.
fn link_installed(directory: &Path) -> Result<bool> {
    let version = required("CARGO_PKG_VERSION")?;
    let series = version.split_once('+').ok_or("no RocksDB version")?.1.trim_end_matches(char::is_numeric);
    let mut search = pkg_config::Config::new();
    let library = search.cargo_metadata(false).probe("rocksdb")?;
    if !library.version.starts_with(series) {
        return Ok(false);
    }
    // Running a program also shows that the loader finds the library.
    let probe = directory.join("probe");
    let mut compiler = cc::Build::new().try_get_compiler()?.to_command();
    compiler.args(["probe.c", "-lrocksdb", "-o"]).arg(&probe);
    compiler.args(library.include_paths.iter().map(|path| format!("-I{}", path.display())));
    compiler.args(library.link_paths.iter().map(|path| format!("-L{}", path.display())));
    if !compiler.status()?.success() || !Command::new(&probe).current_dir(directory).status()?.success() {
        println!(
            "cargo:warning=compiling RocksDB, because the installed one cannot be loaded or lacks LZ4 or Zstandard"
        );
        return Ok(false);
    }
    println!("cargo:warning=using the installed RocksDB {}", library.version);
    search.cargo_metadata(true).probe("rocksdb")?;
    Ok(true)
}

fn required(name: &str) -> Result<String> {
    env::var(name).map_err(|error| format!("{name}: {error}").into())
}

/// Returns the compiler options. They don't depend on the Cargo profile, so that profiles can share
/// a library.
fn compiler_options() -> cc::Build {
    let mut config = cc::Build::new();
    config.cpp(true).cpp_link_stdlib(None).opt_level(2).debug(false).warnings(false).inherit_rustflags(false);
    config.flag("-std=c++20");
    for name in [
        "NDEBUG",
        "LZ4",
        "ZSTD",
        "HAVE_ALIGNED_NEW",
        "HAVE_UINT128_EXTENSION",
        "ROCKSDB_PLATFORM_POSIX",
        "ROCKSDB_LIB_IO_POSIX",
    ] {
        config.define(name, "1");
    }
    match env::var("CARGO_CFG_TARGET_OS").as_deref() {
        Ok("macos") => {
            config.define("OS_MACOSX", None);
        }
        _ => {
            for name in [
                "OS_LINUX",
                "ROCKSDB_SCHED_GETCPU_PRESENT",
                "ROCKSDB_AUXV_GETAUXVAL_PRESENT",
                "ROCKSDB_FALLOCATE_PRESENT",
                "ROCKSDB_RANGESYNC_PRESENT",
            ] {
                config.define(name, None);
            }
        }
    }
    // x86-64 servers have had instructions for checksums since 2009. On ARM, RocksDB checks for
    // them when it starts.
    match env::var("CARGO_CFG_TARGET_ARCH").as_deref() {
        Ok("x86_64") => config.flag("-march=x86-64-v2"),
        Ok("aarch64") => config.flag("-march=armv8-a+crc+crypto"),
        _ => &mut config,
    };
    config
}

/// Puts the library into `directory`. Compiles it only if the cache does not have it.
fn provide(config: &cc::Build, optimization: Optimization, directory: &Path) -> Result<()> {
    let Some(cache) = cache_directory() else {
        return compile(config, optimization, directory);
    };
    let library = directory.join(LIBRARY);
    let fingerprint = fingerprint(config, optimization)?;
    let kept = cache.join(format!("rocksdb-{}-{fingerprint:016x}", required("CARGO_PKG_VERSION")?));
    if !kept.join(LIBRARY).is_file() {
        // Only one build compiles the library. Builds that waited for the lock find it in the
        // cache.
        let lock = File::create(cache.join("rocksdb.lock"))?;
        lock.lock()?;
        if !kept.join(LIBRARY).is_file() {
            compile(config, optimization, directory)?;
            // The rename is atomic, so that no other build finds an incomplete library.
            let new = cache.join("rocksdb.new");
            fs::create_dir_all(&new)?;
            fs::copy(&library, new.join(LIBRARY))?;
            return Ok(fs::rename(new, kept)?);
        }
    }
    fs::copy(kept.join(LIBRARY), library)?;
    Ok(())
}

/// Returns the cache directory, which all clones and profiles on this machine share (`cache_dir` in
/// tools/lib.sh). Returns `None` if it is not writable.
fn cache_directory() -> Option<PathBuf> {
    let set = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let directory = set("QUORUMSCALE_CACHE")
        .or_else(|| Some(set("XDG_CACHE_HOME").or_else(|| Some(set("HOME")?.join(".cache")))?.join("quorumscale")))?;
    fs::create_dir_all(&directory).ok()?;
    File::create(directory.join("rocksdb.lock")).ok()?;
    Some(directory)
}

/// Returns a hash that differs for each compiler, target and set of options.
fn fingerprint(config: &cc::Build, optimization: Optimization) -> Result<u64> {
    let compiler = config.try_get_compiler()?;
    let version = Command::new(compiler.path()).arg("--version").output()?;
    let mut hasher = DefaultHasher::new();
    (required("TARGET")?, compiler.args(), version.stdout).hash(&mut hasher);
    (optimization, HOT_FILES, UNUSED_FEATURES).hash(&mut hasher);
    Ok(hasher.finish())
}

fn compile(config: &cc::Build, optimization: Optimization, directory: &Path) -> Result<()> {
    let source = source_directory()?;
    let mut config = config.clone();
    config.include(source.join("rocksdb/include")).include(source.join("rocksdb"));
    for name in ["DEP_LZ4_INCLUDE", "DEP_ZSTD_INCLUDE"] {
        config.include(required(name)?);
    }
    config.out_dir(directory);

    let list = fs::read_to_string(source.join("rocksdb_lib_sources.txt"))?;
    let mut files: Vec<&str> = list.split_whitespace().filter(|name| *name != "util/build_version.cc").collect();
    if optimization == Optimization::Selective {
        files.retain(|name| !HOT_FILES.contains(name) && !UNUSED_FEATURES.iter().any(|path| name.starts_with(path)));
        let hot = directory.join("hot.cc");
        fs::write(&hot, COMMON_HEADERS.to_owned() + &HOT_FILES.map(include).concat())?;
        let objects = config.clone().file(hot).try_compile_intermediates()?;
        config.objects(objects).opt_level_str("g");
    }
    let memory = MEMORY_FOR_ONE_UNIT + (required("NUM_JOBS")?.parse::<u64>()? - 1) * MEMORY_PER_JOB;
    let units = if optimization == Optimization::Selective && has_memory(memory) { 1 } else { UNITS };
    if units > 1 {
        precompile_common_headers(&mut config, directory)?;
    }
    // This file contains RocksDB's version. The crate on crates.io has it filled in.
    config.file(source.join("build_version.cc"));
    config.files(write_units(&source, &files, units, directory)?);
    config.try_compile("rocksdb")?;
    if units > 1 {
        // The precompiled header takes hundreds of megabytes.
        fs::remove_file(directory.join("common.h.gch"))?;
    }
    Ok(())
}

/// Returns true if this many bytes are available, also within the limits of a container or a service.
fn has_memory(bytes: u64) -> bool {
    let field = |file, name| {
        let text = fs::read_to_string(file).ok()?;
        text.lines().find_map(|line| Some(line.strip_prefix(name)?.trim_end_matches("kB").trim().to_owned()))
    };
    let available = field("/proc/meminfo", "MemAvailable:").and_then(|kib| kib.parse::<u64>().ok());
    let group = PathBuf::from(format!("/sys/fs/cgroup{}", field("/proc/self/cgroup", "0::").unwrap_or_default()));
    let files = group.ancestors().flat_map(|it| [it.join("memory.max"), it.join("memory/memory.limit_in_bytes")]);
    let mut limits = files.filter_map(|file| fs::read_to_string(file).ok()?.trim().parse::<u64>().ok());
    available.is_some_and(|kib| kib << 10 >= bytes) && limits.all(|limit| limit >= bytes)
}

/// Makes every file start with [`COMMON_HEADERS`], which the compiler then parses only once.
fn precompile_common_headers(config: &mut cc::Build, directory: &Path) -> Result<()> {
    let header = directory.join("common.h");
    fs::write(&header, COMMON_HEADERS)?;
    let mut compiler = config.try_get_compiler()?.to_command();
    let status =
        compiler.args(["-x", "c++-header"]).arg(&header).arg("-o").arg(header.with_extension("h.gch")).status()?;
    if !status.success() {
        return Err(format!("cannot precompile {}: {status}", header.display()).into());
    }
    config.flag("-include").flag(&header);
    Ok(())
}

fn include(name: &str) -> String {
    format!("#include \"{name}\"\n")
}

/// Returns the directory of the crate with RocksDB's sources. Cargo downloads the crate if
/// necessary.
fn source_directory() -> Result<PathBuf> {
    let mut cargo = Command::new(required("CARGO")?);
    cargo.args(["metadata", "--format-version=1", "--locked", "--manifest-path=source/Cargo.toml"]);
    cargo.args(["--filter-platform", &required("TARGET")?]);
    let output = cargo.output()?;
    if !output.status.success() {
        return Err(format!("cargo cannot fetch RocksDB's sources: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let packages = String::from_utf8(output.stdout)?;
    packages
        .split('"')
        .filter(|text| text.ends_with("/Cargo.toml"))
        .filter_map(|manifest| Path::new(manifest).parent())
        .find(|directory| directory.join("rocksdb_lib_sources.txt").is_file())
        .map(Path::to_path_buf)
        .ok_or_else(|| "cargo names no package with rocksdb_lib_sources.txt".into())
}

/// Writes source files that each include several of RocksDB's, so that the compiler handles those
/// as one file.
fn write_units(source: &Path, names: &[&str], count: usize, directory: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for name in names {
        files.push((name, fs::metadata(source.join("rocksdb").join(name))?.len() + COST_OF_A_FILE));
    }
    let all = files.iter().map(|(_, cost)| cost).sum::<u64>();
    let mut units = vec![COMMON_HEADERS.to_owned(); count];
    let mut before = 0;
    for (name, cost) in files {
        // The unit is chosen by the position of the file's middle in the sequence of all files.
        let unit = (before + cost / 2) * count as u64 / all;
        units[usize::try_from(unit)?].push_str(&include(name));
        before += cost;
    }
    let mut paths = Vec::new();
    for (number, text) in units.iter().enumerate() {
        let path = directory.join(format!("unit{number:02}.cc"));
        fs::write(&path, text)?;
        paths.push(path);
    }
    Ok(paths)
}

/// Links the C++ standard library statically if its archive is installed: the program then runs on
/// systems with an older version of that library, or without it.
fn link_cpp_library(config: &cc::Build) -> Result<()> {
    if env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("macos") {
        println!("cargo:rustc-link-lib=c++");
        return Ok(());
    }
    let output = config.try_get_compiler()?.to_command().arg("-print-file-name=libstdc++.a").output()?;
    let archive = PathBuf::from(String::from_utf8(output.stdout)?.trim());
    // Without such an archive, the compiler prints the bare file name.
    match archive.parent().filter(|directory| *directory != OsStr::new("")) {
        Some(directory) => {
            println!("cargo:rustc-link-search=native={}", directory.display());
            println!("cargo:rustc-link-lib=static=stdc++");
        }
        None => println!("cargo:rustc-link-lib=stdc++"),
    }
    Ok(())
}
