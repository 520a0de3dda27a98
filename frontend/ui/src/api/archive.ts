import { getJSON, sendJSON, type Answer } from './http';

/** An archived trace. Times are Unix milliseconds, and the duration is in seconds. */
export interface ArchivedTrace {
  traceId: string;
  by?: string;
  reason?: string;
  at: number;
  service?: string;
  name?: string;
  start: number;
  duration: number;
  spans: number;
  errors?: number;
  bytes: number;
  truncated?: boolean;
}

export interface Archive {
  traces: ArchivedTrace[];
  mayChange: boolean;
  /** Why the user cannot archive or release traces. */
  readOnly?: string;
  maxTraces: number;
  maxBytes: number;
}

const route = 'api/clew/archive';

export const getArchive = (signal: AbortSignal): Promise<Answer<Archive>> => getJSON(route, {}, signal);

/** The response lists the trace if it is archived. */
export const getArchived = (id: string, signal: AbortSignal): Promise<Answer<Archive>> => getJSON(`${route}/${id}`, {}, signal);

export const archiveTrace = (id: string, reason: string, by: string): Promise<Archive> => sendJSON('PUT', `${route}/${id}`, { reason, by });

export const releaseTrace = (id: string): Promise<Archive> => sendJSON('DELETE', `${route}/${id}`);
