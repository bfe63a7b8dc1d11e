//! Keeps links to the manuals of earlier releases working.
//!
//! Browsers don't send a URL's fragment, so the server can't redirect a link to a section. Instead, each page has a
//! hidden link for every section that it used to have, and `assets/manual/manual.js` follows that link.

use crate::markdown::escape;
use std::fmt::Write;

const MOVED: &str = include_str!("moved.txt");

/// Returns each former location with its current one. Both are relative to `/console/manual/`.
fn moves() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = MOVED.lines().filter(|line| !line.starts_with("//"));
    lines.filter_map(|line| line.split_once(" -> "))
}

/// Returns the URL of each removed page, with the content that replaces it.
pub fn removed_pages() -> impl Iterator<Item = (String, String)> {
    moves().filter(|(from, _)| !from.contains('#')).map(|(from, to)| {
        let link = format!("<a id=\"moved-page\" href=\"/console/manual/{}\">its new location</a>", escape(to));
        (format!("/console/manual/{from}"), format!("<h1>This page has moved</h1><p>Continue to {link}.</p>"))
    })
}

/// Renders the hidden links for the former sections of the page at `url`.
pub fn section_links(url: &str) -> String {
    let mut html = String::new();
    for (from, to) in moves() {
        if let Some((page, id)) = from.split_once('#')
            && url.strip_prefix("/console/manual/") == Some(page)
        {
            let _ = write!(html, "<a hidden id=\"{}\" href=\"/console/manual/{}\"></a>", escape(id), escape(to));
        }
    }
    html
}
