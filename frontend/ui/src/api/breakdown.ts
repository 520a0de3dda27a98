import type * as api from '../model/schema';
import { getJSON, type Answer } from './http';

export type Side = api.BreakdownSide;
export type Example = api.BreakdownExample;
export type PathFigures = api.BreakdownFigures;
export type SideName = 'selection' | 'baseline';
export type PathNode = api.BreakdownNode;
export type Occurrence = api.BreakdownOccurrence;
export type Pattern = api.BreakdownPattern;
export type Breakdown = api.BreakdownResponse;

export const getBreakdown = (params: Record<string, string>, signal?: AbortSignal): Promise<Answer<Breakdown>> =>
  getJSON('api/clew/breakdown', params, signal);
