import type { V1 } from "../../../api";
import type { App, Children } from "../../types";

/** A part of a text, in UTF-16 code units. */
export interface Span {
  from: number;
  to: number;
}

/** A HuJSON value and its location. */
export interface SyntaxNode extends Span {
  kind: "object" | "list" | "scalar";
  entries: Entry[];
}

/** A member of an object, or an element of a list. */
export interface Entry {
  from: number;
  /** Empty in a list. */
  key: string;
  /** Absent while a member is being typed. */
  value?: SyntaxNode;
  hasComma: boolean;
}

/** A value to add to the list at `path`, or to the object at `path` if there is a `key`. */
export interface Addition {
  path: string[];
  key?: string;
  value: unknown;
  comment?: string;
}

export interface Example {
  title: string;
  description: string;
  additions: Addition[];
}

/** An error or a warning from the server. Lines and columns start at 1, and columns count code points. */
export interface Diagnostic {
  severity: "error" | "warning";
  message: string;
  line?: number;
  column?: number;
}

export interface Suggestion {
  label: string;
  detail: string;
  /** The text to insert, if it differs from the label. */
  apply?: string;
}

/** Where a name appears in a policy, which determines the kinds of names that are valid. */
export type Usage = "src" | "dst" | "sshSrc" | "sshDst" | "member" | "owner" | "via" | "posture" | "login" | "ip";

/** Returns the names that a policy can use in one place. */
export type Suggest = (policy: string, usage: Usage) => Suggestion[];

export interface TextViewOptions {
  text: string;
  label: string;
  indent: string;
  isReadOnly: boolean;
  complete(text: string, offset: number, isExplicit: boolean): { from: number; options: Suggestion[] } | null;
  onChange(): void;
}

/** The interface that CodeMirror and the plain text area share. Lines always end with "\n". */
export interface TextView {
  text(): string;
  replace(span: Span, text: string): void;
  /** Selects a span, scrolls to it and takes the focus. */
  select(span: Span): void;
  mark(marks: (Span & Diagnostic)[]): void;
  destroy(): void;
}

export type CreateTextView = (host: HTMLElement, options: TextViewOptions) => TextView;

/** A rule that gives each of its sources the same access to each of its destinations. */
export interface Rule {
  kind: "network" | "ssh";
  sources: string[];
  destinations: string[];
  /** The ports and capabilities, or the SSH login names. */
  access: string;
  /** Postures, routers and check mode. */
  conditions: string[];
  span: Span;
}

export interface DiffLine {
  /** "@" stands for omitted lines. */
  kind: "+" | "-" | " " | "@";
  text: string;
  /** The line number in the old text for a removed line, and in the new text otherwise. */
  number?: number;
}

/** The policy that the Diagram or Tests tab shows. */
export interface ShownPolicy {
  text: string;
  isDraft: boolean;
  /** Whether the editor has the same text, so that links to its lines are correct. */
  isInEditor: boolean;
}

export type Tab = (app: App) => Promise<{ content: Children; actions?: Children; onShown?(): void }>;

export type PolicyTests = V1["Trials"];
export type PolicyComparison = V1["PolicyComparison"];
export type PolicyVersion = V1["PolicyVersion"];

/** An entry of a section, as a table shows it. */
export interface Row extends Span {
  section: string;
  /** The number of entries before it, including those that are off. */
  index: number;
  /** The number of entries before it that are on. */
  position: number;
  key: string;
  value: any;
  name: string;
  nameFrom: number;
  isOn: boolean;
}
