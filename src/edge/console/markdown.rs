//! Renders a page of the manual as HTML.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

pub struct Page {
    pub url: String,
    pub html: String,
    pub sections: Vec<Section>,
}

pub struct Section {
    pub level: usize,
    pub id: String,
    pub title: String,
    /// The URL and text of each link.
    pub links: Vec<(String, String)>,
}

impl Page {
    /// Renders the page at `path`, which is relative to `docs/`.
    pub fn render(path: &str, markdown: &str) -> Page {
        let source: Vec<_> = Parser::new_ext(markdown, Options::ENABLE_TABLES).collect();
        let (mut events, mut sections) = (Vec::new(), Vec::<Section>::new());
        let mut is_unlinked = false;
        for (at, mut event) in source.iter().cloned().enumerate() {
            match &mut event {
                Event::Start(Tag::Heading { level, id, .. }) => {
                    let title = text_until(&source[at..], TagEnd::Heading(*level));
                    let anchor = anchor(&title, &sections);
                    *id = Some(anchor.clone().into());
                    sections.push(Section { level: *level as usize, id: anchor, title, links: Vec::new() });
                }
                Event::Start(Tag::Link { dest_url, .. }) => {
                    let url = resolve(path, dest_url);
                    is_unlinked = url.is_none();
                    let Some(url) = url else { continue };
                    if let Some(section) = sections.last_mut() {
                        section.links.push((url.clone(), text_until(&source[at..], TagEnd::Link)));
                    }
                    *dest_url = url.into();
                }
                Event::End(TagEnd::Link) if is_unlinked => continue,
                Event::Start(Tag::Image { dest_url, .. }) => {
                    *dest_url = resolve(path, dest_url).unwrap_or_default().into()
                }
                // The pages contain no HTML, so this is a placeholder such as <NAME>.
                Event::Html(text) | Event::InlineHtml(text) => event = Event::Text(text.clone()),
                _ => {}
            }
            events.push(event);
        }
        Page { url: url_of(path), html: to_html(events), sections }
    }
}

pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

/// Renders HTML without style attributes, which the content security policy forbids. Wide blocks take the focus, so
/// that the keyboard can scroll them.
fn to_html(events: Vec<Event>) -> String {
    let mut text = String::new();
    html::push_html(&mut text, events.into_iter());
    text.replace(" style=\"text-align: ", " class=\"align-")
        .replace("<th></th>", "<td></td>")
        .replace("<pre>", "<pre tabindex=\"0\">")
        .replace("<table>", "<div class=\"manual-table\" tabindex=\"0\"><table>")
        .replace("</table>", "</table></div>")
}

fn text_until(events: &[Event], end: TagEnd) -> String {
    let inside = events.iter().take_while(|event| **event != Event::End(end));
    inside
        .map(|event| match event {
            Event::Text(text) | Event::Code(text) => &**text,
            Event::SoftBreak => " ",
            _ => "",
        })
        .collect()
}

/// Returns the anchor that GitHub gives a heading, so that the same links work in both places.
fn anchor(title: &str, earlier: &[Section]) -> String {
    let id = title.to_lowercase().replace(' ', "-").replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "");
    match earlier.iter().filter(|section| section.title == title).count() {
        0 => id,
        repeats => format!("{id}-{repeats}"),
    }
}

/// Returns the URL of a link on a page, or `None` if it refers to a file outside of `docs/`.
fn resolve(page: &str, link: &str) -> Option<String> {
    if link.contains(':') || link.starts_with('#') {
        return Some(link.into());
    }
    let (file, fragment) = link.split_at(link.find('#').unwrap_or(link.len()));
    let mut segments: Vec<_> = page.split('/').collect();
    segments.pop();
    for segment in file.split('/') {
        if segment == ".." {
            segments.pop()?;
        } else {
            segments.push(segment);
        }
    }
    Some(url_of(&segments.join("/")) + fragment)
}

fn url_of(path: &str) -> String {
    format!("/console/manual/{}", path.trim_end_matches("README.md").trim_end_matches(".md"))
}
