// Keeps unsaved changes in the browser, and detects when the active policy changes underneath them.

import { DRAFT } from "../../core/replicas.js";
import { storageKey } from "../../core/tailnet.js";

/** The storage key for the policy that the draft started from. */
const BASE = `${DRAFT}-base`;

export const STARTER_POLICY = `{
  "grants": [
    // Allows all traffic. To restrict access, replace this rule with your own.
    {"src": ["*"], "dst": ["*"], "ip": ["*"]},
  ],
}
`;

export class Draft {
  /** False if the browser's storage has no room for the draft. */
  isStored = true;
  #textKey = storageKey(DRAFT);
  #baseKey = storageKey(BASE);

  /** @param {string} active */
  constructor(active) {
    this.active = active;
    this.text = localStorage.getItem(this.#textKey) ?? this.original;
    this.base = localStorage.getItem(this.#baseKey) ?? active;
    this.edit(this.text);
  }

  /** @returns {string} The editor's text without any changes. */
  get original() {
    return this.active || STARTER_POLICY;
  }

  /** @returns {boolean} */
  get hasChanges() {
    return this.text !== this.original;
  }

  get hasConflict() {
    return this.base !== this.active;
  }

  /** @param {string} text */
  edit(text) {
    this.text = text;
    if (!this.hasChanges) this.base = this.active;
    for (const key of [this.#textKey, this.#baseKey]) localStorage.removeItem(key);
    this.isStored = !this.hasChanges || (store(this.#textKey, text) && store(this.#baseKey, this.base));
  }

  /**
   * Records a new active policy, which replaces the text unless it has changes.
   * @param {string} active
   */
  follow(active) {
    const hadChanges = this.hasChanges;
    this.active = active;
    // Without changes, leave the storage alone: it may hold the draft of another browser tab.
    if (hadChanges) this.edit(this.text);
    else [this.text, this.base] = [this.original, active];
  }

  /**
   * Records that a text was saved. Anything typed since then remains a draft.
   * @param {string} text
   */
  markSaved(text) {
    [this.active, this.base] = [text, text];
    this.edit(this.text);
  }
}

/**
 * Returns false if the storage is full.
 * @param {string} key
 * @param {string} value
 */
function store(key, value) {
  try {
    localStorage.setItem(key, value);
    return true;
  } catch {
    return false;
  }
}
