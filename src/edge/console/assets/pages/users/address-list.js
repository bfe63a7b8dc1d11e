// Reads a list of people, as mail programs and spreadsheets copy it.

import { visible } from "../../ui/text.js";

/** Omits `/` and `=`, which in pasted text are more likely to belong to a link or a label than to an address. */
const ADDRESS = /^[\p{L}\p{M}\p{N}!#$%&'*+?^_{}~.-]+@[\p{L}\p{M}\p{N}_-]+(?:\.[\p{L}\p{M}\p{N}_-]+)+$/u;
/** A name that looks like an address, in front of the real one: `"ann@old.example" <ann@example.com>`. */
const ADDRESS_AS_NAME = /(?:"[^"\n]*"|[^\s,;<>"]*@[^\s,;<>"]*) *(?=<[^<>\n]*@)/g;
/** Matches an address whose `@` is missing, or is written as a word. */
const BROKEN_ADDRESS = /^[^\s/]*[^\s/.]{2}\.(?:com|org|net|edu|gov|io)$|\S\s*[([]at[)\]]\s*\S+\.\S/i;
const ADDRESS_HEADING = /mail|courriel|correo/i;
const PLAIN_HEADING = /^"?(?:primary ?)?(?:e-?)?mail(?:[ _-]?add?resse?)?(?: \[required\])?"?$/i;

/**
 * Returns the distinct addresses in a pasted list. Names, other columns, and the titles and headings above the first
 * address are skipped. Anything that could be a mistyped address is an error, so that no one is left out unnoticed.
 * @param {string} text
 */
export function parseAddresses(text) {
  const lines = visible(text).split(/\r\n|[\r\n]/);
  const first = lines.findIndex(hasAt);
  const heading = lines.slice(0, Math.max(first, 0)).findLastIndex(isHeading);
  const separator = ["\t", ";", ","].find((it) => lines[heading]?.includes(it));
  const rows = lines.map((line) => cellsOf(line, separator ?? (line.includes("\t") ? "\t" : ",;")));
  const column = separator ? addressColumn(rows, heading) : undefined;
  const addresses = rows.flatMap((cells, index) => {
    const line = lines[index] ?? "";
    // An unquoted comma in a name shifts the columns.
    const isAligned = column !== undefined && cells.length <= (rows[heading]?.length ?? 0);
    const relevant = isAligned ? cells.slice(column, column + 1) : cells;
    // Another column can have a company's domain.
    const isTableRow = hasAt(line) && line.includes("\t");
    const hasColumns = column !== undefined || (isTableRow && cells.some((cell) => cell && !hasAt(cell)));
    if (hasColumns && new Set(relevant.filter(hasAt)).size > 1)
      throw new Error(`Line ${index + 1} has addresses in several columns. Paste only the addresses to invite.`);
    const found = relevant.filter((cell) => !isTableRow || hasAt(cell)).flatMap((cell) => addressesIn(cell, index + 1));
    // A mail program can break a line between a name and its address.
    const continues = /^[^<>@]*</.test(lines[index + 1] ?? "") && lines[index - 1]?.includes("<");
    if (!found.length && index >= first && cells.some(Boolean) && !continues)
      throw new Error(`Line ${index + 1} has no email address: "${line.trim()}". Correct it or remove it.`);
    return found;
  });
  return [...new Set(addresses)];
}

/** @param {string} text */
const hasAt = (text) => text.includes("@");
/** @param {string} cell */
const isHeading = (cell) => ADDRESS_HEADING.test(cell);

/**
 * Splits a line at the separators that are outside of quotes.
 * @param {string} line
 * @param {string} separators
 */
function cellsOf(line, separators) {
  return line.split(new RegExp(`[${separators}](?=(?:[^"]*"[^"]*")*[^"]*$)`)).map((cell) => cell.trim());
}

/**
 * Returns the position of the column with the people's own addresses. Another one can have their managers', for example.
 * @param {string[][]} rows
 * @param {number} heading The position of the row with the headings.
 */
function addressColumn(rows, heading) {
  const headings = rows[heading] ?? [];
  const candidates = headings.filter((cell, n) => isHeading(cell) && rows.some((row) => hasAt(row[n] ?? "")));
  const plain = headings.filter((cell) => PLAIN_HEADING.test(cell));
  const [only, other] = plain.length ? plain : candidates;
  if (other) throw new Error(`Line ${heading + 1} has the columns "${only}" and "${other}". Paste only one of them.`);
  if (!only || headings.filter(Boolean).length < 2) return undefined;
  // A title with a comma above a list of addresses looks like two headings.
  const data = rows.slice(heading + 1).map((row) => row.filter(Boolean));
  if (!plain.length && data.every((row) => row.every(hasAt)) && data.some((row) => row.length > 1))
    throw new Error(`Line ${heading + 1} could be a title or headings. Paste only the addresses to invite.`);
  return headings.indexOf(only);
}

/**
 * @param {string} cell
 * @param {number} line
 */
function addressesIn(cell, line) {
  // A CSV file quotes the whole cell.
  const text = /^".*"$/.test(cell) ? cell.slice(1, -1).replaceAll('""', '"') : cell;
  const words = text
    .replace(ADDRESS_AS_NAME, " ")
    .split(/[\s,;:<>()[\]"“”|`•，、；]+/)
    .map((word) => word.replace(/^'(.*)'$/, "$1").replace(/\.$/, ""));
  const invalid = words.some(hasAt)
    ? words.find((word) => hasAt(word) && !ADDRESS.test(word))
    : BROKEN_ADDRESS.test(text) && text;
  if (invalid) throw new Error(`"${invalid}" in line ${line} is not an email address. Correct it or remove it.`);
  return words.filter(hasAt).map((word) => word.toLowerCase());
}
