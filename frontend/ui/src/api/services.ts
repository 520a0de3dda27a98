import type * as api from '../model/schema';
import { serviceParams, type ServiceID } from '../model/services';
import { rangeParams } from '../model/time-range';
import { rowAsOfNow } from '../model/trouble';
import type { Earlier } from '../model/versus';
import { getJSON, type Answer } from './http';

export type Line = Lines['rate'];
export type Lines = api.ServicemapLines;

export type Points = Pick<Overview, 'start' | 'end' | 'step'>;
export type Overview = api.ServicesResponse;

/** Fetches the metrics of all services, or of one service and its operations. */
export async function getOverview(range: { from: number; to: number }, service: ServiceID | undefined, signal?: AbortSignal, namespaces = '', examine = false): Promise<Answer<Overview>> {
  const got = await getJSON<Overview>('api/clew/services', { ...rangeParams(range), ...(service && serviceParams(service)), ...(namespaces && { namespaces }), ...(examine && { examine: 'true' }) }, signal);
  got.value.services = got.value.services.map(rowAsOfNow);
  got.value.operations &&= got.value.operations.map(rowAsOfNow);
  return got;
}

/** Fetches the calls of a subject in the same points, ago milliseconds earlier. */
export const getEarlier = (selection: Record<string, string>, { start, end }: Points, ago: number, signal: AbortSignal): Promise<Answer<Earlier>> =>
  getJSON<Earlier>('api/clew/earlier', { ...rangeParams({ from: start, to: end }), ...selection, ago: `${Math.round(ago / 60e3)}m` }, signal);
