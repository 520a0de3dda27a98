import type * as api from '../model/schema';
import type { ShownRange } from '../state/range';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

export type Notice = api.InstrumentationNotice;

export const getNotices = (range: ShownRange, service: ServiceID, signal?: AbortSignal): Promise<Answer<api.InstrumentationResponse>> =>
  getJSON('api/clew/instrumentation', { ...rangeParams(range), ...serviceParams(service) }, signal);
