//! Turns `docs/` into the pages under `/console/manual/`.

use crate::files::File;
use crate::markdown::{Page, escape};
use std::fmt::Write;
use std::sync::LazyLock;

static DOCS: &[File] = include!(concat!(env!("OUT_DIR"), "/docs.rs"));
const LAYOUT: &str = include_str!(concat!(env!("OUT_DIR"), "/layout.html"));

/// The pages, their images, and the list of headings that the search reads. They are rendered on first use.
pub static MANUAL: LazyLock<Vec<File>> = LazyLock::new(render);

fn render() -> Vec<File> {
    let index = DOCS.iter().find(|file| file.name == "README.md").expect("the manual has an index");
    let index = Page::render(index.name, &String::from_utf8_lossy(index.bytes));
    let (mut files, mut headings) = (Vec::new(), String::new());
    for &File { name, bytes, etag } in DOCS {
        if !name.ends_with(".md") {
            files.push(File { name: format!("manual/{name}").leak(), bytes, etag });
            continue;
        }
        let page = Page::render(name, &String::from_utf8_lossy(bytes));
        let title = page.sections.first().map_or(name, |section| &section.title);
        if !name.starts_with("contributing/") {
            for section in &page.sections {
                let _ = writeln!(headings, "{}#{}\t{}\t{title}", page.url, section.id, section.title);
            }
        }
        files.push(with_layout(&index, &page, title));
    }
    files.push(generated("manual/headings.txt", headings));
    files
}

fn with_layout(index: &Page, page: &Page, title: &str) -> File {
    let html = LAYOUT
        .replace("{title}", &escape(title))
        .replace("{version}", env!("CARGO_PKG_VERSION"))
        .replace("{pages}", &navigation(index, page))
        .replace("{outline}", &outline(page))
        .replace("{content}", &page.html);
    generated(page.url.trim_start_matches("/console/"), html)
}

fn generated(name: &str, text: String) -> File {
    File { name: name.to_owned().leak(), bytes: text.leak().as_bytes(), etag: env!("MANUAL_ETAG") }
}

/// Renders the links of the index page, grouped by its sections.
fn navigation(index: &Page, current: &Page) -> String {
    let mut html = String::new();
    for section in index.sections.iter().filter(|section| section.level <= 2) {
        if section.level == 2 {
            let _ = write!(html, "<p>{}</p>", escape(&section.title));
        }
        for (url, text) in &section.links {
            let state = if *url == current.url { " aria-current=\"page\"" } else { "" };
            let _ = write!(html, "<a href=\"{}\"{state}>{}</a>", escape(url), escape(text));
        }
    }
    html
}

fn outline(page: &Page) -> String {
    let mut html = String::new();
    for section in page.sections.iter().filter(|section| section.level == 2) {
        let _ = write!(html, "<a href=\"#{}\">{}</a>", section.id, escape(&section.title));
    }
    html
}
