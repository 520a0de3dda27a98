import { getJSON, type Answer } from './http';

/** The compared part of a trace: the whole trace, or one span and its descendants. Durations are in seconds. */
export interface Side {
  trace: string;
  /** The ID of the root span. service, name, start and duration describe that span too. */
  span: string;
  service: string;
  name: string;
  /** Milliseconds since 1970. */
  start: number;
  duration: number;
  /** The time until the last span ends. Present only if work goes on well after the root span. */
  extent?: number;
  whole: boolean;
  spans: number;
  errors: number;
}

/** The spans of one trace that have a call path. */
export interface Calls {
  count: number;
  errors?: number;
  total: number;
  /** Self time: the time during which none of the spans' children ran. */
  own: number;
  /** The time that the spans spend on the root span's critical path. */
  critical: number;
  /** The longest time that one of the spans waited in a queue before it started. */
  queued?: number;
  /** The representative span: the longest failed span, or the longest span if none failed. */
  span: string;
}

/** A call path. */
export interface DiffRow {
  /** The index of the nearest ancestor row, or -1. depth also counts omitted ancestors. */
  parent: number;
  depth: number;
  service: string;
  name: string;
  a?: Calls;
  b?: Calls;
  differs?: boolean;
  /** True if the summary mentions this call path. */
  cause?: boolean;
}

export interface DiffAttribute {
  scope: string;
  key: string;
  a: string | null;
  b: string | null;
  /** Row indexes. The rows all belong to one service. */
  rows: number[];
  /** True if the attribute differs between any two traces, such as an ID, a timestamp or a pod name. */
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
  /** How the server chose trace B, if the request did not name it. */
  typical?: { how: string; calls: number; start: number; end: number; query: string };
}

/** Only a is required. Without b, the server picks a typical call from the previous hour, or from `ago` earlier. */
export type DiffRequest = Record<'a' | 'b' | 'span' | 'bSpan' | 'ago', string>;

/** Returns the request's non-empty fields as query parameters. */
export const diffQuery = (r: Partial<DiffRequest>): Record<string, string> => Object.fromEntries(Object.entries(r).filter(([, v]) => v));

export const getDiff = (r: DiffRequest, signal?: AbortSignal): Promise<Answer<Diff>> => getJSON<Diff>('api/clew/compare', diffQuery(r), signal);
