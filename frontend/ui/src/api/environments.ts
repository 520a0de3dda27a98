import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export interface Environments {
  /** The busiest first. */
  environments: { name: string; spans: number }[];
  /** If either is set, there are environments that the list lacks. */
  omitted?: number;
  otherSpans?: number;
  /** Clew's own spans, which the list does not count. */
  ownSpans?: number;
  /** When the other spans begin, in Unix milliseconds. */
  since?: number;
}

/** Lists the environments of a time range. With contains, it finds those whose names have that text, also the rarest. */
export const getEnvironments = (range: { from: number; to: number }, contains: string, signal: AbortSignal): Promise<Answer<Environments>> =>
  getJSON('api/clew/environments', { ...rangeParams(range), contains, limit: '20' }, signal);
