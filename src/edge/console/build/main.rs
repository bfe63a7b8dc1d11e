//! Collects the console's files, the npm bundle and the manual into the tables that the crate embeds.

mod bundle;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// File contents by relative path.
type Files = BTreeMap<String, Vec<u8>>;

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    let mut files = read_sources("assets")?;
    files.retain(|name, _| !name.ends_with(".d.ts"));
    files.extend(bundle::build(&out.join("npm"))?.into_iter().map(|(name, bytes)| (format!("vendor/{name}"), bytes)));
    join_style_sheets(&mut files);

    let prefix = format!("assets/{}", fingerprint(&files));
    let mut take_template = |name: &str| {
        let bytes = files.remove(name).unwrap_or_else(|| panic!("assets/{name} is missing"));
        String::from_utf8_lossy(&bytes).replace("{assets}", &format!("/console/{prefix}"))
    };
    let (index, layout) = (take_template("index.html"), take_template("manual/layout.html"));
    files.insert("index.html".into(), index.into());
    let docs = read_sources("../../../docs")?;

    println!("cargo::rustc-env=ASSET_PREFIX={prefix}/");
    println!("cargo::rustc-env=MANUAL_ETAG=\"{}\"", fingerprint(&(&docs, &layout, env!("CARGO_PKG_VERSION"))));
    fs::write(out.join("layout.html"), layout)?;
    write_table(&out, "docs", &docs)?;
    write_table(&out, "assets", &files)
}

/// Replaces all style sheets with one. The pages' rules come last, so that they override the components'.
fn join_style_sheets(files: &mut Files) {
    let mut sheets: Vec<_> = files.extract_if(.., |name, _| name.ends_with(".css")).collect();
    sheets.sort_by_key(|(name, _)| (name != "style.css", !name.starts_with("ui/"), name.starts_with("pages/")));
    files.insert("style.css".into(), sheets.into_iter().flat_map(|(_, bytes)| bytes).collect());
}

/// Writes the files, and a Rust expression that includes them in order of their names.
fn write_table(out: &Path, table: &str, files: &Files) -> io::Result<()> {
    write_tree(&out.join(table), files)?;
    let entries = files.iter().map(|(name, bytes)| {
        let etag = format!("\"{}\"", fingerprint(bytes));
        let bytes = format!(r#"include_bytes!(concat!(env!("OUT_DIR"), "/{table}/", {name:?}))"#);
        format!("File {{ name: {name:?}, etag: {etag:?}, bytes: {bytes} }}")
    });
    let entries = entries.collect::<Vec<_>>().join(",\n");
    fs::write(out.join(format!("{table}.rs")), format!("&[{entries}]"))
}

fn fingerprint(content: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Reads a directory, and has Cargo run this script again when it changes.
fn read_sources(directory: &str) -> io::Result<Files> {
    println!("cargo::rerun-if-changed={directory}");
    read_tree(Path::new(directory))
}

/// Reads all files under a directory, except for hidden files and editors' backups.
fn read_tree(directory: &Path) -> io::Result<Files> {
    let mut files = Files::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || name.ends_with('~') {
            continue;
        }
        if entry.file_type()?.is_dir() {
            files.extend(read_tree(&entry.path())?.into_iter().map(|(path, bytes)| (format!("{name}/{path}"), bytes)));
        } else {
            files.insert(name, fs::read(entry.path())?);
        }
    }
    Ok(files)
}

/// Replaces the contents of a directory.
fn write_tree(directory: &Path, files: &Files) -> io::Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    for (name, bytes) in files {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().unwrap_or(directory))?;
        fs::write(path, bytes)?;
    }
    Ok(())
}
