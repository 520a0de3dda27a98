import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type NodeKind = 'service' | 'database' | 'cache' | 'queue' | 'external' | 'user';

/** Of some calls. Durations are seconds, and 0 without calls. */
export interface Figures {
  calls: number;
  errors: number;
  /** Calls a second. */
  rate: number;
  mean: number;
  p50: number;
  p95: number;
}

export type Trouble = 'failing' | 'slower' | 'gone';

export interface Health {
  now: Figures;
  /** Absent if the time before had no such calls. */
  before?: Figures;
  /** Absent for the healthy. */
  trouble?: Trouble[];
  /** The time before had other calls, but none of these. */
  new?: boolean;
}

/** Its figures are those of all calls to it, with the time that it took itself. */
export interface GraphNode extends Health {
  /** That of no other node. */
  name: string;
  kind: NodeKind;
  /** What spans call it, if that is not its name. */
  peer?: string;
  namespace?: string;
}

/** Its durations are the time that the caller waited. What had calls only before has 0 now. */
export interface GraphEdge extends Health {
  from: string;
  to: string;
}

export interface Graph {
  nodes: GraphNode[];
  edges: GraphEdge[];
  /** The whole minutes that were counted, in milliseconds since 1970; the time before ends at start. */
  start: number;
  end: number;
  beforeStart: number;
  /** The tenant may not ask for so much time. */
  shortened?: boolean;
  omittedEdges?: number;
  namespacesMissing?: boolean;
}

/** Who calls whom: all, or the callers and callees of a service. */
export const getGraph = (range: { from: number; to: number }, service?: string, signal?: AbortSignal): Promise<Answer<Graph>> =>
  getJSON<Graph>('api/clew/graph', { ...rangeParams(range), ...(service ? { service } : {}) }, signal);
