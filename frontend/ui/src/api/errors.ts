import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';

/** The errors of a group in a service, or in an operation or a version of one. */
export interface ErrorShare {
  service: string;
  name?: string;
  count: number;
  first: number;
  last: number;
}

/** Errors of one kind: Group of frontend/errorgroups. Texts have <*> for what varies. */
export interface ErrorGroup {
  id: string;
  exception: boolean;
  type?: string;
  message?: string;
  place?: { function?: string; file?: string };
  /** The root cause of a wrapper exception; `more` counts the further ones of an aggregate. */
  cause?: { type?: string; message?: string; more?: number };
  service?: string;
  operation?: string;
  mixed?: boolean;
  count: number;
  points: number[];
  first: number;
  last: number;
  state: 'new' | 'returned' | 'ongoing' | 'unknown';
  since: number;
  lastBefore?: number;
  services: ErrorShare[];
  operations: ErrorShare[];
  versions: ErrorShare[];
  example: { trace: string; span: string; message?: string; stack?: string };
  query: string;
}

export interface ErrorGroups {
  groups: ErrorGroup[];
  spans: number;
  start: number;
  end: number;
  /** Seconds. */
  step: number;
  beforeStart: number;
  countedFrom?: number;
  nothingBefore?: boolean;
  /** The bounds that were reached, in sentences. */
  cut?: string[];
}

/** An empty service or group is all. */
export const getErrors = (range: TimeRange, service: string, group: string, signal: AbortSignal): Promise<Answer<ErrorGroups>> =>
  getJSON('api/clew/errors', { ...rangeParams(range), service, group, stacks: 'true' }, signal);
