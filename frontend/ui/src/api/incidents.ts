import type { Finding } from './findings';
import { getJSON, sendJSON, type Answer } from './http';

/** What a person has said about an incident. */
export interface Review {
  status: 'acknowledged' | 'dismissed';
  by?: string;
  at: number;
}

/** A stored finding. Times are Unix milliseconds. */
export interface Incident {
  id: string;
  /** Present if several tenants are open. */
  tenant?: string;
  since: number;
  /** Absent until the incident is resolved. */
  until?: number;
  /** When Clew noticed it. */
  opened: number;
  /** When `finding` was computed. */
  seen: number;
  /** When its alert was opened, if it has one. */
  notified?: number;
  alertEnd?: number;
  review?: Review;
  /** True if the calls that it missed have arrived since. */
  retracted?: boolean;
  /** True if it is not stored, and was detected for this response. */
  onDemand?: boolean;
  finding: Finding & { summary: string; severity: string };
  /** Why the finding lacks its details, if it does. */
  reduced?: 'deletion' | 'namespaces' | 'size';
}

export interface History {
  /** The latest first. */
  incidents: Incident[];
  more?: number;
  /** In seconds. */
  retention: number;
  notify: boolean;
  /** Why the user may not review the incident that an ID has selected. */
  readOnly?: string;
  incomplete?: string;
}

export const getIncidents = (params: Record<string, string>, signal: AbortSignal): Promise<Answer<History>> =>
  getJSON<History>('api/clew/incidents', { ...params, limit: '500' }, signal);

/** Sets the review of an incident. null removes it. */
export function setReview(id: string, status: Review['status'] | null): Promise<unknown> {
  const route = `api/clew/incidents/${encodeURIComponent(id)}/review`;
  return status ? sendJSON('PUT', route, { status }) : sendJSON('DELETE', route);
}
