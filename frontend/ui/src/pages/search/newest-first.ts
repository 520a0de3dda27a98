import type { Answer } from '../../api/http';
import { present } from '../../model/clock';
import type { ListQuery, Listing } from '../../model/summaries';

// The benchmark has the same figures, in integration/bench/scale/previews.go.

/** A search that is done within so many milliseconds costs no further request. */
const patience = 300;
/** The shares of the time range that are previewed, if they last an hour. */
const shares = [1 / 16, 1 / 4];
const hour = 3_600_000;

/** Runs a search. If it is slow, growing parts at the end of its range are searched too, and show gets their traces.
 * The server reads the newest blocks first, so it has those parts in its caches. The parts cannot replace the whole
 * search, because the spans that make a trace match may lie in two of them. */
export function newestFirst<T extends Listing>(
  q: ListQuery, signal: AbortSignal, ask: (startMin: number, signal: AbortSignal) => Promise<Answer<T>>, show: ((newest: Answer<T>) => void) | null,
): Promise<Answer<T>> {
  const whole = ask(q.startMin, signal);
  if (!show || q.sort !== 'newest') return whole;
  const abort = new AbortController();
  const end = Math.min(q.startMax ?? Infinity, present());
  const preview = async () => {
    for (const share of shares) {
      const length = Math.round((end - q.startMin) * share);
      if (length < hour) continue;
      const part = await ask(end - length, abort.signal);
      if (abort.signal.aborted) return;
      // A trace that began earlier was judged by only some of its spans, and newer ones may be missing before it.
      const traces = part.value.traces.filter((t) => t.start >= BigInt(Math.floor(end - length)) * 1_000_000n);
      if (traces.length > 0) show({ ...part, value: { ...part.value, traces, more: false } });
      if (part.value.more) return;
    }
  };
  // The whole search reports what is wrong.
  const timer = setTimeout(() => preview().catch(() => {}), patience);
  return whole.finally(() => {
    clearTimeout(timer);
    abort.abort();
  });
}
