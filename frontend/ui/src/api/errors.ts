import type { ErrorGroups } from '../model/answers';
import type * as api from '../model/schema';
import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type ErrorShare = api.ErrorcountShare;

/** Fetches the error groups. selection names a subject, and an empty group means all. */
export const getErrors = (range: TimeRange, selection: Record<string, string>, group: string, signal: AbortSignal): Promise<Answer<ErrorGroups>> =>
  getJSON('api/clew/errors', { ...rangeParams(range), ...selection, group, stacks: 'true', echoes: 'true' }, signal);

/** Fetches the error groups without their history, stacks and echoes, which is much faster. */
export const getErrorNames = (range: TimeRange): Promise<Answer<ErrorGroups>> => getJSON('api/clew/errors', { ...rangeParams(range), before: '0s' });
