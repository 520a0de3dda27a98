import { getListing } from './summaries';

/** Fetches the traces with the slowest selected spans in the range, slowest first. Each trace's match is
 * its slowest such span. */
export function getSlowest(selection: Record<string, string>, range: { from: number; to: number }, limit: number, signal?: AbortSignal) {
  return getListing('api/clew/search', [], { startMin: range.from, startMax: range.to - 1, sort: 'slowest-span', limit }, signal, selection);
}
