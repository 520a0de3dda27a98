import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export const getNamespaces = (range: { from: number; to: number }, params: Record<string, string>, signal: AbortSignal): Promise<Answer<api.NamespacesResponse>> =>
  getJSON('api/clew/namespaces', { ...rangeParams(range), ...params }, signal);
