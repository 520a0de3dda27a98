import type * as api from '../model/schema';
import { getJSON, sendJSON, type Answer } from './http';

export type ArchivedTrace = api.ArchiveEntry;
export type Archive = api.ArchiveResponse;

const route = 'api/clew/archive';

export const getArchive = (signal: AbortSignal): Promise<Answer<Archive>> => getJSON(route, {}, signal);

/** The response lists the trace if it is archived. */
export const getArchived = (id: string, signal: AbortSignal): Promise<Answer<Archive>> => getJSON(`${route}/${id}`, {}, signal);

export const archiveTrace = (id: string, reason: string, by: string): Promise<Archive> => sendJSON('PUT', `${route}/${id}`, { reason, by });

export const releaseTrace = (id: string): Promise<Archive> => sendJSON('DELETE', `${route}/${id}`);
