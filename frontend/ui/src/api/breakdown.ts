import { getJSON, type Answer } from './http';

// Durations are seconds. docs/http-api.md describes the fields.

export interface Side {
  query: string;
  start: number;
  end: number;
  traces: number;
  requests: number;
  sampled: boolean;
  searchedInPart?: boolean;
  weighted: boolean;
  allRequests: number;
  duration: number;
  skewed?: number;
  tooLarge?: number;
  partial?: number;
}

export interface Example {
  why: 'typical' | 'slowest' | 'failed';
  traceId: string;
  spanId: string;
  duration: number;
}

/** The means of a call path for one request. */
export interface PathFigures {
  calls: number;
  errors?: number;
  own: number;
  waiting: number;
  critical: number;
  criticalTotal: number;
  share: number;
  examples: Example[];
}

export type SideName = 'selection' | 'baseline';

export interface PathNode extends Partial<Record<SideName, PathFigures>> {
  id: number;
  /** -1 for a root. */
  parent: number;
  service: string;
  serviceNamespace?: string;
  operation: string;
  kind?: string;
  peers?: string[];
  morePeers?: boolean;
  /** True for spans that only prepare a call, or are a part of one. */
  isStage?: boolean;
  other?: boolean;
}

export interface Occurrence {
  share: number;
  calls?: number;
  time: number;
  example: Example;
}

export interface Pattern extends Partial<Record<SideName, Occurrence>> {
  kind: 'loop' | 'retry' | 'sequential' | 'gap';
  node: number;
  text: string;
  statement?: string;
}

export interface Breakdown {
  selection: Side;
  baseline?: Side;
  threshold?: number;
  /** The limits beyond which a side is a sample. */
  maxTraces: number;
  maxSpans: number;
  patterns: Pattern[];
  /** In preorder. */
  nodes: PathNode[];
}

export const getBreakdown = (params: Record<string, string>, signal?: AbortSignal): Promise<Answer<Breakdown>> =>
  getJSON('api/clew/breakdown', params, signal);
