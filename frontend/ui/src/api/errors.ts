import { rangeParams, type TimeRange } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';

export type ErrorShare = api.ErrorcountShare;
export type ErrorOrigin = api.ErrorcountOrigin;
export type ErrorGroup = api.ErrorcountGroup;
export type ErrorGroups = api.ErrorsResponse;

/** Fetches the error groups. selection names a subject, and an empty group means all. */
export const getErrors = (range: TimeRange, selection: Record<string, string>, group: string, signal: AbortSignal): Promise<Answer<ErrorGroups>> =>
  getJSON('api/clew/errors', { ...rangeParams(range), ...selection, group, stacks: 'true', echoes: 'true' }, signal);

/** Fetches the error groups without their history, stacks and echoes, which is much faster. */
export const getErrorNames = (range: TimeRange): Promise<Answer<ErrorGroups>> => getJSON('api/clew/errors', { ...rangeParams(range), before: '0s' });
