// The policy editor's CodeMirror implementation. Knowledge of the policy language stays in `assets/pages/policy`.

import { acceptCompletion, autocompletion, closeBrackets, closeBracketsKeymap } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, indentWithTab, isolateHistory } from "@codemirror/commands";
import { bracketMatching, foldGutter, foldKeymap, indentOnInput, indentUnit } from "@codemirror/language";
import { lintGutter, nextDiagnostic, setDiagnostics } from "@codemirror/lint";
import { highlightSelectionMatches, search, searchKeymap } from "@codemirror/search";
import { EditorSelection, EditorState } from "@codemirror/state";
import {
  EditorView,
  drawSelection,
  highlightActiveLine,
  highlightActiveLineGutter,
  highlightSpecialChars,
  keymap,
  lineNumbers,
} from "@codemirror/view";
import { hujson } from "./language.js";
import { foldMarker, theme } from "./theme.js";

/** @typedef {import("../../assets/pages/policy/types").TextViewOptions} Options */

/** @type {import("../../assets/pages/policy/types").CreateTextView} */
export function createTextView(host, options) {
  // In a document, CodeMirror adds a <style> element, which the content security policy blocks. In a shadow root, it
  // uses a constructed style sheet.
  const root = host.attachShadow({ mode: "open" });
  const view = new EditorView({ root, parent: root, doc: options.text, extensions: extensions(options) });
  return {
    text: () => view.state.doc.toString(),
    replace({ from, to }, insert) {
      view.dispatch({ changes: { from, to, insert }, annotations: isolateHistory.of("full") });
    },
    select({ from, to }) {
      const range = EditorSelection.range(to, from);
      view.dispatch({ selection: range, effects: EditorView.scrollIntoView(range, { yMargin: 80 }) });
      view.focus();
    },
    mark: (marks) => view.dispatch(setDiagnostics(view.state, marks)),
    destroy: () => view.destroy(),
  };
}

/** @param {Options} options */
function extensions({ label, indent, isReadOnly, complete, onChange }) {
  return [
    hujson,
    theme,
    lintGutter(),
    lineNumbers(),
    EditorView.lineWrapping,
    foldGutter({ markerDOM: foldMarker }),
    highlightActiveLine(),
    highlightActiveLineGutter(),
    highlightSelectionMatches(),
    highlightSpecialChars(),
    drawSelection(),
    history(),
    bracketMatching(),
    closeBrackets(),
    indentOnInput(),
    indentUnit.of(indent),
    search({ top: true }),
    isReadOnly
      ? EditorState.readOnly.of(true)
      : autocompletion({ override: [source(complete)], icons: false, interactionDelay: 0 }),
    keymap.of([
      ...closeBracketsKeymap,
      ...defaultKeymap,
      ...searchKeymap,
      ...historyKeymap,
      ...foldKeymap,
      { key: "F8", run: nextDiagnostic },
      { key: "Tab", run: acceptCompletion },
      indentWithTab,
    ]),
    EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
    EditorView.updateListener.of((update) => {
      if (update.docChanged) onChange();
    }),
  ];
}

/**
 * @param {Options["complete"]} complete
 * @returns {import("@codemirror/autocomplete").CompletionSource}
 */
function source(complete) {
  return ({ state, pos, explicit }) => {
    const result = complete(state.doc.toString(), pos, explicit);
    return result && { ...result, validFor: /^[\w@.-][\w@.:-]*$/ };
  };
}
