import type { History, Review } from '../model/answers';
import { withOneStart } from '../model/incidents';
import { getJSON, sendJSON, type Answer } from './http';

export async function getIncidents(params: Record<string, string>, signal: AbortSignal): Promise<Answer<History>> {
  const got = await getJSON<History>('api/clew/incidents', { ...params, limit: '500' }, signal);
  got.value.incidents = got.value.incidents.map(withOneStart);
  return got;
}

/** Sets the review of an incident. null removes it. */
export function setReview(id: string, status: Review['status'] | null): Promise<unknown> {
  const route = `api/clew/incidents/${encodeURIComponent(id)}/review`;
  return status ? sendJSON('PUT', route, { status }) : sendJSON('DELETE', route);
}
