import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type Environments = api.EnvironmentsResponse;

/** Lists the environments of a time range. With contains, it finds those whose names have that text, also the rarest. */
export const getEnvironments = (range: { from: number; to: number }, contains: string, signal: AbortSignal): Promise<Answer<Environments>> =>
  getJSON('api/clew/environments', { ...rangeParams(range), contains, limit: '20' }, signal);

/** Asks when the newest spans of an environment, or of all, are from. The answer says so only if the range has none. */
export const getNewest = (range: { from: number; to: number }, environment: string, signal: AbortSignal): Promise<Answer<Environments>> =>
  getJSON('api/clew/environments', { ...rangeParams(range), environment, newest: 'true' }, signal);
