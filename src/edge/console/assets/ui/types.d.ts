// The types of the component library.

import type { Children } from "../types";

export type IconName = import("./icons.js").IconName;
export type Kind = "good" | "warn" | "bad" | "info" | "";
export type Option = string | { value: string; label: string };

/** The attributes of a button, and the icon before its label. */
export type ButtonProps = Record<string, unknown> & { icon?: IconName };

export interface Heading {
  title?: Children;
  description?: Children;
  /** A page of `docs/` without its extension, and an optional anchor. */
  manual?: string;
  actions?: Children;
}

export interface MenuAction {
  label: string;
  action?: () => unknown;
  href?: string;
  icon?: IconName;
  danger?: boolean;
  /** Whether the action needs a quorum. */
  writes?: boolean;
}

export type MenuItem = MenuAction | "separator" | false | null | undefined;

export interface Vocabulary {
  noun: string;
  /** Added to a typed name that lacks it. */
  prefix: string;
  /** The text that follows an unknown name in its error message. */
  unknown: string;
}

export interface Field {
  name: string;
  label: string;
  /** An input type, `switch`, `textarea`, `segmented` or `tags`. A field with options and no type is a drop-down list. */
  type?: string;
  value?: string | null;
  checked?: boolean;
  hint?: Children;
  manual?: string;
  placeholder?: string;
  required?: boolean;
  min?: number | string;
  max?: number | string;
  maxlength?: number;
  /** A token for password managers. The passwords that they fill in are not trimmed. */
  autocomplete?: string;
  /** Starts a group of fields. */
  heading?: string;
  options?: readonly Option[];
  /** Whether a `tags` field accepts tags that are not among its options. */
  allowNew?: boolean;
  /** Makes a `tags` field choose other names than tags. */
  vocabulary?: Vocabulary;
  /** The value of a picker whose items can contain commas or spaces. It is read back with one item per line. */
  items?: string[];
  /** Runs before the form is submitted, to create what the value names. */
  prepare?: (value: string) => Promise<unknown>;
  /** While this returns false, the field is hidden, not validated and not submitted. */
  when?: (values: Record<string, string>) => boolean;
}

export interface Column<T> {
  /** Empty for the column of row actions. */
  header: string;
  cell: (row: T) => Children;
  /** The key that a click on the header sorts by. */
  sort?: string;
  class?: string;
  hideOnPhone?: boolean;
}

export interface Sort {
  key: string;
  descending: boolean;
}

export interface TableOptions<T> {
  label: string;
  columns: Column<T>[];
  key: (row: T) => string;
  /** Names the row in the label of its checkbox. */
  name?: (row: T) => string;
  empty: () => Children;
  /** Renders the actions for the selected rows. Without it, rows cannot be selected. */
  bulk?: (rows: T[]) => Children;
  sort?: Sort;
  onSort?: (sort: Sort) => unknown;
  class?: string;
}
