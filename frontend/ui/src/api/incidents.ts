import type { Finding } from './findings';
import { getJSON, type Answer } from './http';

/** A stored finding. Times are Unix milliseconds. */
export interface Incident {
  id: string;
  /** Present if several tenants are open. */
  tenant?: string;
  since: number;
  /** Absent until the incident is resolved. */
  until?: number;
  /** When `finding` was computed. */
  seen: number;
  /** When its alert was opened, if it has one. */
  notified?: number;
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
  incomplete?: string;
}

export const getIncidents = (params: Record<string, string>, signal: AbortSignal): Promise<Answer<History>> =>
  getJSON<History>('api/clew/incidents', { ...params, limit: '500' }, signal);
