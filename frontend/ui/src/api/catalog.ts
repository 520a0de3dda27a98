import type * as api from '../model/schema';
import { rangeParams } from '../model/time-range';
import { getJSON, type Answer } from './http';

/** The names of all services, sorted. */
export async function getServices(signal?: AbortSignal): Promise<Answer<string[]>> {
  const a = await getJSON<{ services: string[] }>('api/v3/services', {}, signal);
  return { ...a, value: a.value.services };
}

export type Operation = api.ListedOperation;

/** The operations of a service in a time range, sorted by name and kind. Its span names could be millions. */
export async function getOperations(service: string, range: { from: number; to: number }, signal?: AbortSignal): Promise<Answer<Operation[]>> {
  const a = await getJSON<api.OperationsResponse>('api/clew/operations', { service, ...rangeParams(range) }, signal);
  return { ...a, value: a.value.operations };
}
