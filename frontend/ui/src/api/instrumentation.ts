import type * as api from '../model/schema';
import type { ShownRange } from '../state/range';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type Notice = api.InstrumentationNotice;

/** Without an environment, it checks the one that the user has chosen. The empty name stands for all. */
export const getNotices = (range: ShownRange, service: ServiceID, environment: string | undefined, signal?: AbortSignal): Promise<Answer<api.InstrumentationResponse>> =>
  getJSON('api/clew/instrumentation', { ...rangeParams(range), ...serviceParams(service), ...(environment !== undefined && { environment }) }, signal);
