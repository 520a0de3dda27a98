import { tenantHeaders } from '../state/login';
import { catchUp } from '../state/range';
import { apiURL, currentEnvironment } from '../state/router';
import { endSession } from '../state/session';
import { createStore } from '../state/store';
import { environmentParam, takesEnvironment } from '../model/environments';
import { sentence } from '../model/format';
import { parseCompleteness, type Completeness } from './completeness';

/** An API response, with its completeness. */
export interface Answer<T> {
  value: T;
  /** null if the response is complete. */
  incomplete: Completeness | null;
}

/** A failed request, with a message for the user. */
export class APIError extends Error {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  readonly incomplete: Completeness | null;
  /** Set if the time range is too long. It is the length of one that should do, such as "3d". */
  readonly shorter?: string;

  constructor(status: number, message: string, incomplete: Completeness | null = null, shorter?: string) {
    super(message);
    this.status = status;
    this.incomplete = incomplete;
    this.shorter = shorter;
  }
}

/** True once a response has said that requests must name a tenant. */
export const needsTenant = createStore(false);

/** Fetches a route ("api/v3/services") as text. Throws APIError, or the signal's reason if it is aborted. */
export const getText = (route: string, params: Record<string, string> | string[][], signal?: AbortSignal): Promise<Answer<string>> =>
  request(route, params, { signal, headers: { Accept: 'application/json' } });

/** Sends a request with an optional JSON body, and parses the JSON response. */
export async function sendJSON<T>(method: 'POST' | 'PUT' | 'DELETE', route: string, value?: unknown, signal?: AbortSignal): Promise<T> {
  const headers = { Accept: 'application/json', 'Content-Type': 'application/json' };
  return parseJSON<T>((await request(route, {}, { method, headers, signal, body: JSON.stringify(value) })).value);
}

async function request(route: string, params: Record<string, string> | string[][], init: RequestInit): Promise<Answer<string>> {
  const url = apiURL(route);
  url.search = new URLSearchParams(params).toString();
  // A request may name its own environment. An empty one selects all.
  if (currentEnvironment() && takesEnvironment(route) && !url.searchParams.has(environmentParam)) url.searchParams.set(environmentParam, currentEnvironment());
  // The counts that lead to a search include the sidecars of their environment.
  if (route.startsWith('tempo/') && url.searchParams.get(environmentParam)) url.searchParams.set('sidecars', 'true');
  let res: Response;
  let body: string;
  try {
    res = await fetch(url, { ...init, headers: { ...init.headers, ...tenantHeaders } });
    catchUp(res.headers.get('Date'));
    body = await res.text();
  } catch (err) {
    if (init.signal?.aborted) throw err;
    throw new APIError(0, 'The server did not respond.');
  }
  if (res.status === 401) endSession();
  if (res.status === 401 && body.includes('no org id')) needsTenant.set(true);
  const incomplete = parseCompleteness(res.headers.get('Clew-Completeness'));
  const shorter = res.headers.get('Clew-Shorter-Range') ?? undefined;
  if (!res.ok) throw new APIError(res.status, errorText(body) || `${res.status} ${res.statusText}`, incomplete, shorter);
  return { value: body, incomplete: incomplete && { ...incomplete, shorter } };
}

/** Fetches a route as JSON. The caller asserts the type. */
export async function getJSON<T>(route: string, params: Record<string, string> | string[][], signal?: AbortSignal): Promise<Answer<T>> {
  const { value, incomplete } = await getText(route, params, signal);
  return { value: parseJSON<T>(value), incomplete };
}

export function parseJSON<T>(text: string): T {
  try {
    return JSON.parse(text) as T;
  } catch {
    throw new APIError(0, 'The response is not JSON from this API. A proxy or a login page may have intercepted the request.');
  }
}

/** Extracts the message from an error body of the v3 API, the legacy API or the gateway, or from plain text. */
function errorText(body: string): string {
  try {
    const e = JSON.parse(body) as { error?: { message?: string } | string; errors?: { msg?: string }[] };
    if (typeof e.error === 'string') return sentence(e.error);
    return e.error?.message ?? e.errors?.[0]?.msg ?? '';
  } catch {
    return body.length < 500 && !/^\s*</.test(body) ? body.trim() : '';
  }
}
