import type * as api from '../model/schema';
import type { Graph } from '../model/service-map';
import { rangeParams } from '../model/time-range';
import { asOfNow } from '../model/trouble';
import { getJSON, type Answer } from './http';

export type NodeKind = api.ServicemapNode['kind'];
export type Figures = api.ServicemapFigures;
export type Estimate = Pick<api.GraphResponse, 'estimatedFrom'>;
export type StageName = api.ServicemapFailedStage['stage'];

/** Fetches the whole service graph, or only the callers and callees of one service. */
export async function getGraph(range: { from: number; to: number }, service?: string, signal?: AbortSignal, namespaces = '', examine = false): Promise<Answer<Graph>> {
  const got = await getJSON<Graph>('api/clew/graph', { ...rangeParams(range), ...(service ? { service } : {}), ...(namespaces && { namespaces }), ...(examine && { examine: 'true' }) }, signal);
  got.value.nodes = got.value.nodes.map(asOfNow);
  got.value.edges = got.value.edges.map(asOfNow);
  return got;
}
