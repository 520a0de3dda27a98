import type { Answer } from './http';
import { getListing, type TraceSummary } from './summaries';

/** Fetches the traces with the slowest selected spans in the range, slowest first. Each trace's match is
 * its slowest such span. */
export async function getSlowest(selection: Record<string, string>, range: { from: number; to: number }, limit: number, signal?: AbortSignal): Promise<Answer<TraceSummary[]>> {
  const a = await getListing('api/clew/search', [], { startMin: range.from, startMax: range.to, sort: 'slowest-span', limit }, signal, selection);
  return { ...a, value: a.value.traces };
}
