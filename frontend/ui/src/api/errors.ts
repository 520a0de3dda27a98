import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';

/** An error group's count in one service, or in one operation or version of a service. */
export interface ErrorShare {
  service: string;
  name?: string;
  count: number;
  first: number;
  last: number;
}

/** Counts the errors of a group that only repeat a failure of another group below them. */
export interface ErrorOrigin {
  group: string;
  service: string;
  count: number;
}

/** An error group (Group in analysis/errorgroups). In its texts, <*> replaces the variable parts. */
export interface ErrorGroup {
  id: string;
  /** The ID that earlier releases gave to these errors and those of other peers. */
  formerId?: string;
  exception: boolean;
  type?: string;
  message?: string;
  place?: { function?: string; file?: string };
  /** The root cause of a wrapper exception. `more` counts the other causes of an aggregate exception. */
  cause?: { type?: string; message?: string; more?: number };
  service?: string;
  operation?: string;
  /** The other end of a failed call. */
  peer?: string;
  mixed?: boolean;
  count: number;
  /** Present only if count is an estimate from sampled spans. */
  storedCount?: number;
  points: number[];
  first: number;
  last: number;
  state: 'new' | 'returned' | 'ongoing' | 'unknown';
  since: number;
  lastBefore?: number;
  services: ErrorShare[];
  operations: ErrorShare[];
  versions: ErrorShare[];
  echoOf?: ErrorOrigin[];
  /** Present only if echoOf is an estimate from the traces of so many spans. */
  echoSample?: number;
  /** Set if some of its spans have exceptions from log records. */
  logged?: boolean;
  example: { trace: string; span: string; message?: string; stack?: string };
  query: string;
}

export interface ErrorGroups {
  groups: ErrorGroup[];
  /** The exceptions that were logged in successful requests. One may have the ID of one of groups. */
  handled?: ErrorGroup[];
  spans: number;
  start: number;
  end: number;
  /** Seconds. */
  step: number;
  beforeStart: number;
  countedFrom?: number;
  nothingBefore?: boolean;
  /** The number of groups of which it is not known whether they are echoes. */
  untraced?: number;
  /** A sentence for each limit that was reached. */
  cut?: string[];
  /** The number of spans that the stored ones stand for. Present only if some were sampled. */
  estimatedSpans?: number;
}

/** Fetches the error groups. selection names a subject, and an empty group means all. */
export const getErrors = (range: TimeRange, selection: Record<string, string>, group: string, signal: AbortSignal): Promise<Answer<ErrorGroups>> =>
  getJSON('api/clew/errors', { ...rangeParams(range), ...selection, group, stacks: 'true', echoes: 'true' }, signal);

/** Fetches the error groups without their history, stacks and echoes, which is much faster. */
export const getErrorNames = (range: TimeRange): Promise<Answer<ErrorGroups>> => getJSON('api/clew/errors', { ...rangeParams(range), before: '0s' });
