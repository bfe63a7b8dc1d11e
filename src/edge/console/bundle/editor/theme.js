// Styles the editor with the console's custom properties, which follow the color scheme into the shadow root.

import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

const BORDER = "1px solid var(--line-strong)";

/**
 * @param {string} property
 * @param {number} percent
 */
const tint = (property, percent) => `color-mix(in srgb, var(${property}) ${percent}%, transparent)`;

const text = {
  "&": { height: "100%", color: "var(--ink)", backgroundColor: "var(--card)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.6", fontVariantLigatures: "none" },
  ".cm-content": { padding: "var(--space-2) 0" },
  // A hanging indent keeps the nesting readable when lines wrap. It must be a multiple of the tab size.
  ".cm-line": { paddingLeft: "calc(6px + 4ch)", textIndent: "-4ch" },
  ".cm-cursor": { borderLeft: "2px solid var(--accent)" },
  ".cm-activeLine": { backgroundColor: "transparent" },
  "&.cm-focused .cm-activeLine": { backgroundColor: tint("--ink", 3) },
  ".cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground": {
    background: tint("--accent", 18),
  },
  ".cm-selectionMatch": { backgroundColor: tint("--accent", 10) },
  "&.cm-focused .cm-matchingBracket": { backgroundColor: "transparent", outline: "1px solid var(--faint)" },
  ".cm-foldPlaceholder": { padding: "0 6px", border: BORDER, color: "var(--soft)", backgroundColor: "var(--code)" },
};

const gutters = {
  ".cm-gutters": { border: "none", color: "var(--soft)", backgroundColor: "var(--card)" },
  ".cm-activeLineGutter": { color: "var(--ink)", backgroundColor: "transparent" },
  ".cm-foldGutter .cm-gutterElement, .cm-gutter-lint .cm-gutterElement": {
    display: "grid",
    placeItems: "center",
    width: "18px",
    padding: "0",
  },
  ".cm-fold": {
    width: "5px",
    height: "5px",
    border: "solid var(--faint)",
    borderWidth: "0 1.5px 1.5px 0",
    rotate: "-45deg",
    cursor: "pointer",
  },
  ".cm-fold-open": { rotate: "45deg", translate: "0 -2px" },
};

// CodeMirror draws underlines and markers with data: images, which the content security policy blocks.
const diagnostics = {
  ".cm-lintRange": {
    backgroundImage: "none",
    textDecoration: "underline wavy 1px",
    textDecorationSkipInk: "none",
    textUnderlineOffset: "3px",
  },
  ".cm-lintRange-error": { textDecorationColor: "var(--bad)", backgroundColor: tint("--bad-fill", 8) },
  ".cm-lintRange-warning": { textDecorationColor: "var(--warn)" },
  ".cm-lint-marker": { content: "normal", width: "8px", height: "8px", marginLeft: "6px" },
  ".cm-lint-marker-error": { borderRadius: "50%", backgroundColor: "var(--bad-fill)" },
  ".cm-lint-marker-warning": { clipPath: "polygon(50% 0, 100% 100%, 0 100%)", backgroundColor: "var(--warn-fill)" },
  ".cm-diagnostic": { maxWidth: "min(32rem, 80vw)", padding: "6px 10px" },
  ".cm-diagnostic-error": { borderLeft: "3px solid var(--bad-fill)" },
  ".cm-diagnostic-warning": { borderLeft: "3px solid var(--warn-fill)" },
};

const tooltips = {
  ".cm-tooltip": {
    overflow: "hidden",
    border: BORDER,
    borderRadius: "var(--radius)",
    backgroundColor: "var(--card)",
    boxShadow: "var(--shadow-lg)",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { maxHeight: "16em", padding: "4px", fontFamily: "var(--mono)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": {
    display: "flex",
    gap: "24px",
    padding: "5px 8px",
    borderRadius: "4px",
  },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { color: "var(--ink)", background: "var(--accent-back)" },
  ".cm-completionMatchedText": { color: "var(--accent)", fontWeight: "600", textDecoration: "none" },
  ".cm-completionDetail": { marginLeft: "auto", color: "var(--soft)", font: "var(--text-xs) var(--font)" },
};

const searchPanel = {
  ".cm-panels": { zIndex: "1", borderColor: "var(--line)", color: "var(--ink)", backgroundColor: "var(--subtle)" },
  ".cm-panel.cm-search": { padding: "6px 32px 6px 12px", accentColor: "var(--accent-fill)" },
  ".cm-panel.cm-search label": {
    display: "inline-flex",
    alignItems: "center",
    gap: "2px",
    fontSize: "inherit",
    verticalAlign: "middle",
  },
  ".cm-panel.cm-search [name=close]": { top: "8px", width: "24px", color: "var(--soft)", fontSize: "18px" },
  ".cm-textfield, .cm-button, .cm-button:active": {
    padding: "3px 8px",
    border: BORDER,
    borderRadius: "var(--radius)",
    color: "inherit",
    background: "var(--card)",
    font: "inherit",
  },
  ".cm-button::first-letter": { textTransform: "uppercase" },
  ".cm-searchMatch": { backgroundColor: tint("--warn-fill", 20) },
  ".cm-searchMatch-selected": { outline: "1px solid var(--warn)" },
};

export const theme = [
  EditorView.theme({ ...text, ...gutters, ...diagnostics, ...tooltips, ...searchPanel }),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.propertyName, color: "var(--syntax-key)" },
      { tag: tags.string, color: "var(--syntax-string)" },
      { tag: tags.number, color: "var(--syntax-number)" },
      { tag: tags.comment, color: "var(--syntax-comment)" },
    ]),
  ),
];

/** @param {boolean} isOpen */
export function foldMarker(isOpen) {
  const marker = document.createElement("div");
  marker.className = isOpen ? "cm-fold cm-fold-open" : "cm-fold";
  marker.title = isOpen ? "Fold" : "Unfold";
  return marker;
}
