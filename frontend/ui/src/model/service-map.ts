// The rows, nodes and edges of the service map, with what the pages add to them.
import type * as api from './schema';

/** The worst that is known of a service, an operation or a dependency. */
export interface Problem {
  text: string;
  /** The higher, the more urgent. */
  rank: number;
  /** The incident that it causes, or else those that affect it. */
  incidents: api.FindingsFinding[];
  isCause?: boolean;
  minor?: boolean;
  silent?: boolean;
  /** The figures of an operation that incidents affect. */
  figures?: (keyof Row['lines'])[];
}

export type Change = api.ServicemapChange;
export type Row = api.ServicemapRow & {
  /** Set by the page. */
  problem?: Problem;
};

export type Trouble = NonNullable<Health['trouble']>[number];
/** The page sets problem. */
export type Health = Omit<api.ServicemapEdge, 'from' | 'to'> & { problem?: Problem };
export type GraphNode = api.ServicemapNode & Health;
export type GraphEdge = api.ServicemapEdge & Health;
export type Graph = Omit<api.GraphResponse, 'nodes' | 'edges'> & { nodes: GraphNode[]; edges: GraphEdge[] };
