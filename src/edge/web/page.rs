//! The layout that all pages share. It has an inline stylesheet and a small inline script, and loads no external
//! resources.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use sha2::{Digest, Sha256};
use std::fmt::Write;

/// A builder for an HTML page. Text is escaped as it is added.
pub struct Page {
    status: StatusCode,
    title: String,
    body: String,
    /// The current state, if the page polls for changes to it (see `SCRIPT`).
    watch: Option<&'static str>,
    has_form: bool,
    /// The page's own stylesheet and script, appended to the shared ones.
    own: (&'static str, &'static str),
}

impl Page {
    /// Creates a page with a heading. The title is prefixed with the product name.
    pub fn new(title: &str, heading: &str) -> Self {
        let mut body = String::new();
        let _ = write!(body, "<h1>{}</h1>", escape(heading));
        let title = format!("Quorumscale - {title}");
        Self { status: StatusCode::OK, title, body, watch: None, has_form: false, own: ("", "") }
    }

    /// Sets the response status, which defaults to 200.
    pub fn status(mut self, status: StatusCode) -> Self {
        self.status = status;
        self
    }

    /// Makes the page poll `?state` and reload when the response differs from `state`.
    pub fn watch(mut self, state: &'static str) -> Self {
        self.watch = Some(state);
        self
    }

    /// Adds a page-specific stylesheet and script.
    pub fn with(mut self, style: &'static str, script: &'static str) -> Self {
        self.own = (style, script);
        self
    }

    /// Adds a paragraph of plain text.
    pub fn text(self, text: &str) -> Self {
        self.html(&format!("<p>{}</p>", escape(text)))
    }

    /// Adds a paragraph of secondary text.
    pub fn note(self, text: &str) -> Self {
        self.html(&format!("<p class=\"note\">{}</p>", escape(text)))
    }

    /// Adds a section heading.
    pub fn section(self, heading: &str) -> Self {
        self.html(&format!("<h2>{}</h2>", escape(heading)))
    }

    /// Adds a command with a copy button.
    pub fn command(self, command: &str) -> Self {
        self.html(&format!(
            "<div class=\"command\"><code>{}</code><button type=\"button\" hidden>Copy</button></div>",
            escape(command)
        ))
    }

    /// Adds a numbered list of plain-text steps.
    pub fn steps(self, steps: &[&str]) -> Self {
        let items: String = steps.iter().map(|step| format!("<li>{}</li>", escape(step))).collect();
        self.html(&format!("<ol>{items}</ol>"))
    }

    /// Adds a link to a path on this server or to an external URL.
    pub fn link(self, target: &str, text: &str) -> Self {
        self.html(&format!("<p><a href=\"{}\">{}</a></p>", escape(target), escape(text)))
    }

    /// Adds a link that looks like a button, for the page's main action.
    pub fn action(self, target: &str, text: &str) -> Self {
        self.html(&format!("<p class=\"action\"><a href=\"{}\">{}</a></p>", escape(target), escape(text)))
    }

    /// Adds a form with one hidden field and a button that posts it to a path on this server.
    pub fn form(mut self, action: &str, (name, value): (&str, &str), button: &str) -> Self {
        self.has_form = true;
        self.html(&format!(
            "<form method=\"post\" action=\"{}\"><input type=\"hidden\" name=\"{}\" value=\"{}\">\
             <button type=\"submit\">{}</button></form>",
            escape(action),
            escape(name),
            escape(value),
            escape(button)
        ))
    }

    /// Adds a form with one labeled text field.
    pub fn question(mut self, action: &str, (name, label): (&str, &str), button: &str) -> Self {
        self.has_form = true;
        let [action, name, label, button] = [action, name, label, button].map(escape);
        self.html(&format!(
            "<form method=\"post\" action=\"{action}\"><label>{label}<input name=\"{name}\" required \
             autocapitalize=\"none\" spellcheck=\"false\"></label><button type=\"submit\">{button}</button></form>"
        ))
    }

    /// Adds content that is hidden until the visitor expands it.
    pub fn folded(self, summary: &str, content: impl FnOnce(Self) -> Self) -> Self {
        content(self.html(&format!("<details><summary>{}</summary>", escape(summary)))).html("</details>")
    }

    /// Adds raw HTML. The caller must escape any untrusted content.
    pub fn html(mut self, html: &str) -> Self {
        self.body.push_str(html);
        self
    }

    /// Returns the document with its status and headers.
    pub fn render(self) -> Response<String> {
        let watch = self.watch.map(|state| format!(" data-state=\"{state}\"")).unwrap_or_default();
        let (style, script) = ([STYLE, self.own.0].concat(), [SCRIPT, self.own.1].concat());
        let html = format!(
            "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
             <meta name=\"color-scheme\" content=\"light dark\"><meta name=\"robots\" content=\"noindex\">\
             <title>{}</title><link rel=\"icon\" type=\"image/svg+xml\" href=\"/favicon.ico\">\
             <style>{style}</style></head><body{watch}><header>Quorumscale</header><main>{}</main>\
             <script>{script}</script></body></html>\n",
            escape(&self.title),
            self.body
        );
        let mut response = Response::new(html);
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
        headers.insert(header::CONTENT_SECURITY_POLICY, policy(&style, &script, self.has_form));
        if self.has_form {
            // With `no-referrer`, the browser would submit the form with `Origin: null`.
            headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
        }
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if self.status == StatusCode::SERVICE_UNAVAILABLE {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
        }
        response
    }
}

impl IntoResponse for Page {
    fn into_response(self) -> Response {
        self.render().map(Into::into)
    }
}

/// Escapes text for use in HTML elements and quoted attributes.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            c if c.is_control() => escaped.push('\u{fffd}'),
            c => escaped.push(c),
        }
    }
    escaped
}

/// Returns a content security policy that allows only this stylesheet and script, by hash. Forms can only be submitted
/// to this server.
fn policy(style: &str, script: &str, has_form: bool) -> HeaderValue {
    let hash = |text: &str| base64::engine::general_purpose::STANDARD.encode(Sha256::digest(text.as_bytes()));
    let policy = format!(
        "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; connect-src 'self'; img-src 'self'; \
         base-uri 'none'; form-action {}; frame-ancestors 'none'",
        hash(style),
        hash(script),
        if has_form { "'self'" } else { "'none'" }
    );
    HeaderValue::from_str(&policy).unwrap_or(HeaderValue::from_static("default-src 'none'; frame-ancestors 'none'"))
}

/// The colors and sizes match the console's sign-in page.
const STYLE: &str = include_str!("page.css");

/// Implements the copy buttons and reloads the page when its state changes. It falls back to `execCommand`, because the
/// Clipboard API requires HTTPS.
const SCRIPT: &str = r#"
for (const button of document.querySelectorAll(".command button")) {
  button.hidden = false;
  button.addEventListener("click", async () => {
    const code = button.previousElementSibling;
    let done = false;
    try { await navigator.clipboard.writeText(code.textContent); done = true; } catch (_) {}
    if (!done) {
      const range = document.createRange();
      range.selectNodeContents(code);
      const selection = getSelection();
      selection.removeAllRanges();
      selection.addRange(range);
      try { done = document.execCommand("copy"); } catch (_) {}
    }
    button.textContent = done ? "Copied" : "Press Ctrl+C";
    setTimeout(() => { button.textContent = "Copy"; }, 2000);
  });
}
const state = document.body.dataset.state;
if (state) {
  const poll = async () => {
    if (!document.hidden) {
      try {
        const response = await fetch(location.pathname + "?state", { cache: "no-store" });
        const now = await response.text();
        if (response.ok && now !== state) { location.reload(); return; }
      } catch (_) {}
    }
    setTimeout(poll, 3000);
  };
  setTimeout(poll, 3000);
}
"#;
