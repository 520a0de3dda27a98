import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type NodeKind = 'service' | 'database' | 'cache' | 'queue' | 'external' | 'user';

/** RED metrics for a set of calls. Durations are in seconds, and are 0 if there are no calls. */
export interface Figures {
  calls: number;
  errors: number;
  /** Calls per second. */
  rate: number;
  mean: number;
  p50: number;
  p95: number;
  /** The errors that have an HTTP status of 5xx and no span status. Edges lack it. */
  httpErrors?: number;
  /** The stored spans. Present only if the other numbers are estimates from sampled spans. */
  stored?: { calls: number; errors: number };
}

/** A response whose numbers can be estimates. */
export interface Estimate {
  /** The number of stored spans behind the numbers. Absent if none was sampled. */
  estimatedFrom?: number;
}

export type Trouble = 'failing' | 'slower' | 'gone';

/** How a span that is no call prepares one, or belongs to one. */
export type StageName = 'pool' | 'dns' | 'connect' | 'tls' | 'part';

export interface Health {
  now: Figures;
  /** Absent if the previous period had no such calls. */
  before?: Figures;
  /** Absent if healthy. */
  trouble?: Trouble[];
  /** True if the previous period had other calls, but none of these. */
  new?: boolean;
  /** The failures beyond those of the calls, such as connects to a database that is down. */
  failedStage?: { stage: StageName; errors: number };
}

/** A service graph node. A service has the metrics of its own spans, and any other node those of its incoming edges. */
export interface GraphNode extends Health {
  /** Unique among the nodes. */
  name: string;
  kind: NodeKind;
  /** The name that spans use for the node, if it differs from name. */
  peer?: string;
  /** Present if there are services of this name in several service.namespaces. */
  serviceNamespace?: string;
  namespace?: string;
  /** The TraceQL condition for the client spans of a service that are calls. Absent if all are. */
  clientCalls?: string;
}

/** A service graph edge. Duration is measured at the caller. An edge with calls only in the previous period has 0
 * calls now. */
export interface GraphEdge extends Health {
  from: string;
  to: string;
}

export interface Graph extends Estimate {
  nodes: GraphNode[];
  edges: GraphEdge[];
  /** The whole minutes that were counted, in Unix milliseconds. The previous period ends at start. */
  start: number;
  end: number;
  beforeStart: number;
  /** True if the range was shortened to the tenant's limit. */
  shortened?: boolean;
  omittedEdges?: number;
  namespacesMissing?: boolean;
}

/** Fetches the whole service graph, or only the callers and callees of one service. */
export const getGraph = (range: { from: number; to: number }, service?: string, signal?: AbortSignal): Promise<Answer<Graph>> =>
  getJSON<Graph>('api/clew/graph', { ...rangeParams(range), ...(service ? { service } : {}) }, signal);
