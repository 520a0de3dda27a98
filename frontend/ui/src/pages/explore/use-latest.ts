import { useRef } from 'preact/hooks';
import type { Answer } from '../../api/http';
import { useCached, type Cached } from '../../api/use-cached';

export type Latest<T> = Cached<T> & {
  /** True if the response belongs to the previous request. */
  outdated: boolean;
};

/** Like useCached, but keeps showing the last response until the next arrives, even if the key changed, so that the
 * layout does not jump. */
export function useLatest<T>(key: string, version: string, get: (signal: AbortSignal) => Promise<Answer<T>>): Latest<T> {
  const now = useCached(key, version, get);
  const last = useRef<Answer<T> | null>(null);
  if (now.state !== 'loading') last.current = now.state === 'loaded' ? now.answer : null;
  else if (last.current) return { state: 'loaded', answer: last.current, stale: true, outdated: true, again: now.again };
  return { ...now, outdated: false };
}

export const isBusy = (a: Cached<unknown>): boolean => a.state === 'loading' || a.stale;
