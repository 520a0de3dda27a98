import { useRef } from 'preact/hooks';
import { currentEnvironment } from '../state/router';
import type { Answer, APIError } from './http';
import { useOutdated } from './outdated';
import { useAnswer, type Loaded } from './use-answer';
import { present } from '../model/clock';

/** The capacity of the LRU response cache. */
const capacity = 60;

const cache = new Map<string, { version: string; answer: Answer<unknown>; at: number }>();

/** Reports whether the same request may succeed later. A refusal, such as of a user who has lost access, keeps no data. */
const isTransient = ({ status }: APIError): boolean => status >= 500 || [0, 408, 429].includes(status);

export type Cached<T> = Loaded<T> & {
  /** True while an older response is shown and the new one is loading. */
  stale: boolean;
  /** True while an older response is shown because the new one has failed. */
  outdated?: boolean;
  again: () => void;
};

/** Like useAnswer, but caches responses across pages. request identifies what is asked, and version its freshness. A
 * cached response with the same version is not fetched again. One with another version is shown until the new
 * response arrives. It also stays if the request fails for now, and the shell then shows its age. */
export function useCached<T>(request: string, version: string, get: (signal: AbortSignal) => Promise<Answer<T>>): Cached<T> {
  const key = JSON.stringify([currentEnvironment(), request]);
  const fresh = useAnswer<T>(`${version} ${key}`, async (signal) => {
    const cached = cache.get(key);
    const answer = cached?.version === version && !cached.answer.incomplete ? (cached.answer as Answer<T>) : await get(signal);
    cache.delete(key);
    cache.set(key, { version, answer, at: answer === cached?.answer ? cached.at : present() });
    if (cache.size > capacity) cache.delete(cache.keys().next().value!);
    return answer;
  });
  const again = (): void => {
    const cached = cache.get(key);
    if (cached) cached.version = '';
    fresh.again();
  };
  const cached = cache.get(key);
  // A failure counts until the next attempt has ended, because the data is no younger meanwhile.
  const failure = useRef<{ key: string; error: APIError } | null>(null);
  if (fresh.state !== 'loading') failure.current = fresh.state === 'failed' && isTransient(fresh.error) ? { key, error: fresh.error } : null;
  const error = failure.current?.key === key ? failure.current.error : null;
  useOutdated(cached?.at, error, again);
  const loading = fresh.state === 'loading';
  if (!cached || !(loading || error)) return { ...fresh, stale: false, again };
  return { state: 'loaded', answer: cached.answer as Answer<T>, stale: loading && cached.version !== version, outdated: Boolean(error), again };
}
