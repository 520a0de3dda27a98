import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import type { Estimate, Health } from './graph';
import { getJSON, type Answer } from './http';

/** A value for each point, null where there is none. */
export type Line = (number | null)[];

/** Calls per second, error ratio, and durations in seconds. */
export interface Lines {
  rate: Line;
  errors: Line;
  p50: Line;
  p95: Line;
}

/** A metric that differs significantly from the previous period. */
export interface Change {
  of: 'errors' | 'p95' | 'mean' | 'rate';
  before: number;
  now: number;
  worse: boolean;
}

/** A service, or one of its operations. */
export interface Row extends Health, ServiceID {
  /** The span kind. Only operations have one. */
  kind?: string;
  /** True if the calls are counted from SERVER and CONSUMER spans. */
  incoming: boolean;
  change?: Change;
  /** Set by the page, from the findings. */
  silentSince?: number;
  lines: Lines;
  linesBefore?: Lines;
}

/** The times of points, in milliseconds. */
export interface Points {
  start: number;
  end: number;
  step: number;
}

export interface Overview extends Points, Estimate {
  /** Sorted by the size of the change, largest first. */
  services: Row[];
  operations?: Row[];
  /** Present if the request names a service, and several namespaces have one of that name. */
  serviceNamespaces?: string[];
  omitted?: number;
  shortened?: boolean;
}

/** Fetches the metrics of all services, or of one service and its operations. */
export const getOverview = (range: { from: number; to: number }, service: ServiceID | undefined, signal?: AbortSignal): Promise<Answer<Overview>> =>
  getJSON<Overview>('api/clew/services', { ...rangeParams(range), ...(service && serviceParams(service)) }, signal);
