import type { Answer } from './http';
import { useAnswer, type Loaded } from './use-answer';

/** The capacity of the LRU response cache. */
const most = 60;

const kept = new Map<string, { version: string; answer: Answer<unknown> }>();

export type Kept<T> = Loaded<T> & {
  /** True while an older response is shown and the new one is loading. */
  stale: boolean;
  again: () => void;
};

/** Like useAnswer, but caches responses across pages. key identifies the request, and version its freshness. A
 * cached response with the same version is not fetched again. One with another version is shown until the new
 * response arrives. */
export function useKept<T>(key: string, version: string, get: (signal: AbortSignal) => Promise<Answer<T>>): Kept<T> {
  const fresh = useAnswer<T>(`${version} ${key}`, async (signal) => {
    const had = kept.get(key);
    const answer = had?.version === version && !had.answer.incomplete ? (had.answer as Answer<T>) : await get(signal);
    kept.delete(key);
    kept.set(key, { version, answer });
    if (kept.size > most) kept.delete(kept.keys().next().value!);
    return answer;
  });
  const again = (): void => {
    const had = kept.get(key);
    if (had) had.version = '';
    fresh.again();
  };
  const had = kept.get(key);
  if (fresh.state !== 'loading' || !had) return { ...fresh, stale: false, again };
  return { state: 'loaded', answer: had.answer as Answer<T>, stale: had.version !== version, again };
}
