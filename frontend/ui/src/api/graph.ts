import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';

export type NodeKind = api.ServicemapNode['kind'];
export type Figures = api.ServicemapFigures;
export type Estimate = Pick<api.GraphResponse, 'estimatedFrom'>;
export type Trouble = NonNullable<Health['trouble']>[number];
export type StageName = api.ServicemapFailedStage['stage'];
export type Health = Omit<api.ServicemapEdge, 'from' | 'to'>;
export type GraphNode = api.ServicemapNode;
export type GraphEdge = api.ServicemapEdge;
export type Graph = api.GraphResponse;

/** Fetches the whole service graph, or only the callers and callees of one service. */
export const getGraph = (range: { from: number; to: number }, service?: string, signal?: AbortSignal): Promise<Answer<Graph>> =>
  getJSON<Graph>('api/clew/graph', { ...rangeParams(range), ...(service ? { service } : {}) }, signal);
