// A terminal screen with the escape sequences that shells, pagers and editors need. It ignores all others, so a
// recording can change nothing except this screen's text and colors.

import { h } from "../../ui/dom.js";
import { Pen } from "./pen.js";

/** @typedef {import("./types").Glyph} Glyph */

const [MAX_COLUMNS, MAX_ROWS] = [400, 200];
/** The length at which an unfinished escape sequence is discarded. */
const MAX_SEQUENCE = 4096;

/* eslint-disable no-control-regex -- Escape sequences consist of control characters. */
/** Matches a control sequence, a string such as a window title, another escape sequence, or one character. */
const TOKEN = /\x1b\[([0-?]*)[ -/]*([@-~])|\x1b[\]P^_X][^\x07\x1b]*(?:\x07|\x1b\\)|\x1b([ -/]*[0-~])|[^]/gu;
const UNFINISHED = /\x1b(?:\[[0-?]*[ -/]*|[\]P^_X][^\x07\x1b]*\x1b?|[ -/]*)$/;
/* eslint-enable no-control-regex */
/** Control and formatting characters, which could reorder the text, and combining marks, which have no cell. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Mn}]/u;

const BLANK = { text: " ", style: "" };

/** @type {(value: number, min: number, max: number) => number} */
const clamp = (value, min, max) => Math.min(Math.max(value, min), max);

export class Screen {
  /**
   * @param {number} columns
   * @param {number} rows
   */
  constructor(columns, rows) {
    this.columns = clamp(Math.floor(columns) || 80, 1, MAX_COLUMNS);
    this.rows = clamp(Math.floor(rows) || 24, 1, MAX_ROWS);
    this.lines = this.blankLines(this.rows);
    /** The regular screen, while a full-screen program uses the alternate one. @type {Glyph[][] | null} */
    this.hidden = null;
    /** `x` equals the number of columns after a character was written to the last one. */
    this.cursor = { x: 0, y: 0 };
    this.saved = { x: 0, y: 0 };
    this.region = { top: 0, bottom: this.rows - 1 };
    this.pen = new Pen();
    this.unfinished = "";
  }

  /** @param {string} output */
  write(output) {
    const text = this.unfinished + output;
    this.unfinished = text.slice(-MAX_SEQUENCE).match(UNFINISHED)?.[0] ?? "";
    for (const [token, parameters, command, escape] of text
      .slice(0, text.length - this.unfinished.length)
      .matchAll(TOKEN)) {
      if (command) this.control(command, parameters ?? "");
      else if (escape) this.escape(escape);
      else this.character(token);
    }
  }

  /** Returns the screen's text, with an element for each run of one style. */
  render() {
    return this.lines.map((line) => {
      /** @type {Glyph[]} */
      const runs = [];
      for (const { text, style } of line) {
        const last = runs.at(-1);
        if (last?.style === style) last.text += text;
        else runs.push({ text, style });
      }
      return [runs.map(({ text, style }) => (style ? h("span", { class: style }, text) : text)), "\n"];
    });
  }

  /** @param {string} text */
  character(text) {
    const { cursor } = this;
    if (text === "\r") cursor.x = 0;
    else if (text === "\n") this.lineFeed();
    else if (text === "\b") this.moveTo(Math.min(cursor.x, this.columns - 1) - 1, cursor.y);
    else if (text === "\t") this.moveTo(cursor.x + 8 - (cursor.x % 8), cursor.y);
    else if (!UNPRINTABLE.test(text)) {
      if (cursor.x >= this.columns) this.escape("E");
      this.line()[cursor.x] = { text, style: this.pen.style };
      cursor.x += 1;
    }
  }

  /** @param {string} name */
  escape(name) {
    const { cursor, region } = this;
    if (name === "7") this.saved = { ...cursor };
    if (name === "8") this.moveTo(this.saved.x, this.saved.y);
    if (name === "E") cursor.x = 0;
    if (name === "D" || name === "E") this.lineFeed();
    if (name === "M" && cursor.y === region.top) this.scroll(region.top, -1);
    else if (name === "M") this.moveTo(cursor.x, cursor.y - 1);
    if (name === "c") Object.assign(this, new Screen(this.columns, this.rows), { unfinished: this.unfinished });
  }

  /**
   * @param {string} command
   * @param {string} parameters
   */
  control(command, parameters) {
    if (/^\?(47|1047|1049)$/.test(parameters) && "hl".includes(command)) this.useAlternate(command === "h");
    if (/^[<-?]/.test(parameters)) return;
    const numbers = parameters.split(";").map((text) => parseInt(text) || 0);
    const [first = 0, second = 0] = numbers;
    const count = clamp(first, 1, MAX_COLUMNS);
    if (command === "m") this.pen.apply(numbers);
    else if (command === "J") this.eraseScreen(first);
    else if (command === "K") this.eraseLine(first);
    else if (command === "r") this.setRegion(count - 1, (second || this.rows) - 1);
    else if ("su".includes(command)) this.escape(command === "s" ? "7" : "8");
    else if ("@PXLMST".includes(command)) this.edit(command, count);
    else this.move(command, count, second || 1);
  }

  /**
   * @param {string} command
   * @param {number} count
   * @param {number} column
   */
  move(command, count, column) {
    const { x, y } = this.cursor;
    /** @type {Record<string, [number, number]>} */
    const targets = {
      A: [x, y - count],
      B: [x, y + count],
      C: [x + count, y],
      D: [x - count, y],
      E: [0, y + count],
      F: [0, y - count],
      G: [count - 1, y],
      H: [column - 1, count - 1],
      f: [column - 1, count - 1],
      d: [x, count - 1],
    };
    const target = targets[command];
    if (target) this.moveTo(...target);
  }

  /**
   * Inserts or deletes characters or lines.
   * @param {string} command
   * @param {number} count
   */
  edit(command, count) {
    const [{ x, y }, line] = [this.cursor, this.line()];
    if (command === "@") line.splice(x, 0, ...this.blanks(count));
    if (command === "X") line.fill(BLANK, x, x + count);
    if (command === "P") line.push(...this.blanks(line.splice(x, count).length));
    line.length = this.columns;
    if ("LM".includes(command)) this.scroll(y, command === "M" ? count : -count);
    if ("ST".includes(command)) this.scroll(this.region.top, command === "S" ? count : -count);
  }

  /** @param {number} mode 0 erases after the cursor, 1 before it, and 2 everything. */
  eraseLine(mode) {
    const { x } = this.cursor;
    this.line().fill(BLANK, mode === 0 ? x : 0, mode === 1 ? x + 1 : this.columns);
  }

  /** @param {number} mode As for a line. */
  eraseScreen(mode) {
    if (mode > 2) return;
    const { y } = this.cursor;
    this.eraseLine(mode);
    for (const line of this.lines.slice(mode === 0 ? y + 1 : 0, mode === 1 ? y : this.rows)) line.fill(BLANK);
  }

  /**
   * @param {number} top
   * @param {number} bottom
   */
  setRegion(top, bottom) {
    if (top < bottom && bottom < this.rows) this.region = { top, bottom };
    this.moveTo(0, 0);
  }

  /** @param {boolean} isAlternate */
  useAlternate(isAlternate) {
    if (isAlternate === (this.hidden !== null)) return;
    [this.lines, this.hidden] = this.hidden ? [this.hidden, null] : [this.blankLines(this.rows), this.lines];
    this.escape(isAlternate ? "7" : "8");
  }

  lineFeed() {
    if (this.cursor.y === this.region.bottom) this.scroll(this.region.top, 1);
    else this.cursor.y = Math.min(this.cursor.y + 1, this.rows - 1);
  }

  /**
   * Moves the lines from `top` to the end of the scrolling region.
   * @param {number} top
   * @param {number} distance Positive to move them up.
   */
  scroll(top, distance) {
    const end = this.region.bottom + 1;
    const count = clamp(Math.abs(distance), 0, Math.max(end - top, 0));
    const [removed, added] = distance > 0 ? [top, end - count] : [end - count, top];
    this.lines.splice(removed, count);
    this.lines.splice(added, 0, ...this.blankLines(count));
  }

  /**
   * @param {number} x
   * @param {number} y
   */
  moveTo(x, y) {
    Object.assign(this.cursor, { x: clamp(x, 0, this.columns - 1), y: clamp(y, 0, this.rows - 1) });
  }

  line() {
    return this.lines[this.cursor.y] ?? [];
  }

  /**
   * @param {number} count
   * @returns {Glyph[]}
   */
  blanks(count) {
    return Array(count).fill(BLANK);
  }

  /** @param {number} count */
  blankLines(count) {
    return Array.from({ length: count }, () => this.blanks(this.columns));
  }
}
