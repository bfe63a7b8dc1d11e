//! Formats a gap: the whitespace and comments between two tokens.

pub const WHITESPACE: [char; 4] = [' ', '\t', '\r', '\n'];

/// Returns the comment at the start of `text`. A line comment excludes its line break.
pub fn comment_at(text: &str) -> Option<&str> {
    let end = match text.get(..2)? {
        // After `hujson::normalize`, a lone carriage return remains only in a text without line feeds.
        "//" => text.match_indices(['\n', '\r']).map(|(at, _)| at).find(|at| !text[*at..].starts_with("\r\n")),
        "/*" => text[2..].find("*/").map(|at| at + 4),
        _ => return None,
    };
    Some(&text[..end.unwrap_or(text.len())])
}

pub fn has_comment(gap: &str) -> bool {
    gap.contains('/')
}

/// Estimates the formatted width of one line of a gap.
pub fn width(mut line: &str) -> usize {
    let mut width = 0;
    while let Some(comment) = comment_at(line.trim_start_matches(WHITESPACE)) {
        width += 1 + comment.len();
        if !comment[2..].ends_with("*/") || comment.starts_with("//") {
            return width;
        }
        line = &line.trim_start_matches(WHITESPACE)[comment.len()..];
    }
    width + usize::from(width > 0)
}

/// The position of a gap, which determines its format.
#[derive(Clone, Copy)]
pub enum Place {
    /// Before or after the top-level value.
    Outside,
    BeforeEntry {
        is_first: bool,
        is_expanded: bool,
    },
    AfterColon,
    /// Before a colon or a comma.
    BeforeMark,
    BeforeBracket {
        is_empty: bool,
        is_expanded: bool,
    },
}

/// Formats a gap whose comments are indented by `depth` tabs.
pub fn format(gap: &str, place: Place, depth: usize) -> String {
    use Place::*;
    let gap =
        if gap.contains('\r') { &gap.replace("\r\n", "\n").replace("\n\r", "\n").replace('\r', " ") } else { gap };
    let mut out = String::new();
    if matches!(place, BeforeEntry { is_expanded: true, .. }) && !gap.contains('\n') {
        out.push('\n');
    }
    write_comments(&mut out, gap, depth);
    if matches!(place, BeforeBracket { is_expanded: true, .. }) && !out.ends_with('\n') {
        out.push('\n');
    }
    let (trims_start, trims_end) = match place {
        Outside => (false, false),
        BeforeEntry { is_first, .. } => (is_first, false),
        AfterColon | BeforeMark => (true, true),
        BeforeBracket { is_empty, .. } => (is_empty, true),
    };
    while trims_start && out.starts_with("\n\n") {
        out.remove(0);
    }
    while trims_end && out.ends_with("\n\n") {
        out.pop();
    }
    if out.ends_with('\n') {
        indent(&mut out, depth - usize::from(matches!(place, BeforeBracket { .. })));
    } else if !out.is_empty() || matches!(place, BeforeEntry { is_first: false, .. } | AfterColon) {
        out.push(' ');
    }
    out
}

/// Writes each comment, with at most one blank line between two of them.
fn write_comments(out: &mut String, mut rest: &str, depth: usize) {
    loop {
        let next = rest.trim_start_matches(WHITESPACE);
        out.extend(rest[..rest.len() - next.len()].matches('\n').take(2));
        let Some(comment) = comment_at(next) else { return };
        if out.ends_with('\n') {
            indent(out, depth)
        } else {
            out.push(' ')
        }
        match comment.split_once('\n') {
            None => out.push_str(comment.trim_end()),
            Some((first, others)) => {
                out.push_str(first.trim_end());
                write_block_lines(out, others, depth);
            }
        }
        rest = &next[comment.len()..];
    }
}

/// Reindents the lines of a block comment after its first.
fn write_block_lines(out: &mut String, text: &str, depth: usize) {
    let lines = || text.split('\n').map(str::trim_end);
    let is_closer = |line: &str| line.trim_start_matches(WHITESPACE) == "*/";
    let mut shared = lines().find(|line| !line.is_empty()).unwrap_or_default().as_bytes();
    for line in lines().filter(|line| !is_closer(line)) {
        if let Some(at) = shared.iter().zip(line.bytes()).position(|(a, b)| *a != b) {
            shared = &shared[..at];
        }
    }
    let margin = shared.iter().take_while(|byte| WHITESPACE.contains(&char::from(**byte))).count();
    let has_star_column = shared.get(margin) == Some(&b'*') && lines().all(|line| !line.is_empty());
    for line in lines() {
        out.push('\n');
        if !line.is_empty() {
            indent(out, depth);
            out.extend(has_star_column.then_some(' '));
            out.push_str(if is_closer(line) { "*/" } else { line.get(margin..).unwrap_or(line) });
        }
    }
}

fn indent(out: &mut String, depth: usize) {
    out.extend(std::iter::repeat_n('\t', depth));
}
