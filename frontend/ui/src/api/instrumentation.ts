import type { ShownRange } from '../app/range';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';
import type * as api from './schema';

export type Notice = api.InstrumentationNotice;

export const getNotices = (range: ShownRange, service: ServiceID, signal?: AbortSignal): Promise<Answer<api.InstrumentationResponse>> =>
  getJSON('api/clew/instrumentation', { ...rangeParams(range), ...serviceParams(service) }, signal);
