import type { ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import type { GraphNode, Health, StageName } from './graph';
import { getJSON, type Answer } from './http';
import type { Line, Lines, Points } from './services';

/** Statistics of a statement's calls, or of the lag of messages. Durations are in seconds. */
export interface Timings {
  calls: number;
  errors: number;
  rate: number;
  total: number;
  mean: number;
  p50: number;
  p95: number;
  p99: number;
  max: number;
  /** The number of spans behind the numbers. Present only if they are estimates. */
  estimatedFrom?: number;
}

export interface Example {
  is: 'slowest' | 'slow' | 'typical' | 'failed';
  traceId: string;
  spanId: string;
  start: number;
  duration: number;
}

export interface Endpoint {
  service: string;
  serviceNamespace?: string;
  /** kind is absent for calls that have no entry span above them. */
  operation?: string;
  kind?: string;
  calls: number;
  total: number;
  example: Example;
}

export interface Statement {
  id: string;
  text: string;
  now: Timings;
  share: number;
  before?: Timings;
  /** The factor by which the total time per second has changed. */
  change?: number;
  new?: boolean;
  endpoints: Endpoint[];
  omittedEndpoints?: number;
  examples: Example[];
  line: Line;
}

export interface Lag {
  now: Timings;
  before?: Timings;
  skewed?: number;
  consumers: { service: string; serviceNamespace?: string; now: Timings; examples: Example[] }[];
  lines: { start: number; step: number; p50: Line; p95: Line };
}

/** An operation with which a service prepares its calls. */
export interface Stage {
  service: string;
  serviceNamespace?: string;
  stage: StageName;
  operation: string;
  now: Timings;
  before?: Timings;
  /** The TraceQL for its spans. */
  query: string;
  examples: Example[];
}

export interface Neighbour extends Health, ServiceID {}

/** A database, a cache, a queue or an external service. */
export interface Dependency {
  node: GraphNode;
  /** The whole minutes that were counted, in Unix milliseconds. */
  start: number;
  end: number;
  shortened?: boolean;
  callers?: Neighbour[];
  consumers?: Neighbour[];
  omittedServices?: number;
  charts: Points & { lines: Lines; linesBefore?: Lines };
  /** Sorted by total time, largest first. */
  statements: Statement[];
  omitted?: { statements: number; calls: number; total: number; share: number };
  spans: number;
  /** Present if only one in so many of the ordinary spans was read. */
  oneIn?: number;
  compared: boolean;
  lag?: Lag;
  stages?: Stage[];
  /** One sentence for each limit that was reached. */
  cut?: string[];
}

/** The response if the request names no dependency that had calls. */
export interface Dependencies {
  node?: undefined;
  start: number;
  end: number;
  dependencies: GraphNode[];
  omittedDependencies?: number;
}

export const getDependency = (range: { from: number; to: number }, name: string, kind: string, signal?: AbortSignal): Promise<Answer<Dependency | Dependencies>> =>
  getJSON('api/clew/statements', { ...rangeParams(range), name, kind, lines: 'true', limit: '100' }, signal);
