import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';

export type Environments = api.EnvironmentsResponse;

/** Lists the environments of a time range. With contains, it finds those whose names have that text, also the rarest. */
export const getEnvironments = (range: { from: number; to: number }, contains: string, signal: AbortSignal): Promise<Answer<Environments>> =>
  getJSON('api/clew/environments', { ...rangeParams(range), contains, limit: '20' }, signal);
