// The requests of traces that were found with Tempo's API, which knows only their roots.
import type * as api from '../model/schema';
import { quote, spanset } from '../model/traceql';
import { getJSON } from './http';
import { timeParams } from './summaries';

/** Keeps an address below the 8 KiB that proxies commonly allow. */
const atOnce = 100;

/** Returns by trace ID the requests that are no roots. The time, in milliseconds, must have a span of each trace. It does not
 * fail, because a list is worth showing with its roots. */
export async function getRequests(ids: string[], time: { from: number; to: number }, signal: AbortSignal): Promise<Map<string, api.RequestSummary>> {
  const requests = new Map<string, api.RequestSummary>();
  for (let i = 0; i < ids.length; i += atOnce) {
    const q = spanset(ids.slice(i, i + atOnce).map((id) => `trace:id=${quote(id)}`).join('||'));
    const params = [['q', q], ['outcomes', 'true'], ['environment', ''], ...timeParams({ startMin: time.from, startMax: time.to })];
    const listed = await getJSON<api.TraceList>('api/clew/search', params, signal).catch(() => undefined);
    for (const t of listed?.value.traces ?? []) if (t.request) requests.set(t.traceId, t.request);
  }
  return requests;
}
