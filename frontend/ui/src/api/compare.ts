import { getJSON, type Answer } from './http';

/** What was compared of a trace: all, or a span with those below it. Durations are seconds. */
export interface Side {
  trace: string;
  /** Of its root, as are service, name, start and duration. */
  span: string;
  service: string;
  name: string;
  /** Milliseconds since 1970. */
  start: number;
  duration: number;
  whole: boolean;
  spans: number;
  errors: number;
}

/** The spans of one trace that have a call path. */
export interface Calls {
  count: number;
  errors?: number;
  total: number;
  /** The time in which none of their children ran. */
  own: number;
  /** Their part of the root's duration. */
  critical: number;
  /** Stands for them: the longest of those that failed, else of all. */
  span: string;
}

/** A call path. */
export interface DiffRow {
  /** The place of the nearest row above it, or -1; depth also counts those that are left out. */
  parent: number;
  depth: number;
  service: string;
  name: string;
  a?: Calls;
  b?: Calls;
  differs?: boolean;
  /** The summary names it. */
  cause?: boolean;
}

export interface DiffAttribute {
  scope: string;
  key: string;
  a: string | null;
  b: string | null;
  /** Places of rows, all of one service. */
  rows: number[];
  /** It differs between any two traces: an ID, a time, a pod. */
  incidental?: boolean;
}

export interface Diff {
  summary: string;
  a: Side;
  b: Side;
  rows: DiffRow[];
  omittedRows?: number;
  attributes: DiffAttribute[];
  omittedAttributes?: number;
  /** How B was chosen, if nobody named it. */
  typical?: { how: string; calls: number; start: number; end: number; query: string };
}

/** All but a may be empty. Without b it is a typical call of the hour before, or of ago earlier. */
export type DiffRequest = Record<'a' | 'b' | 'span' | 'bSpan' | 'ago', string>;

/** Without what is empty. */
export const diffQuery = (r: Partial<DiffRequest>): Record<string, string> => Object.fromEntries(Object.entries(r).filter(([, v]) => v));

export const getDiff = (r: DiffRequest, signal?: AbortSignal): Promise<Answer<Diff>> => getJSON<Diff>('api/clew/compare', diffQuery(r), signal);
