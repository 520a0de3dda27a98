import { useLayoutEffect } from 'preact/hooks';
import { createStore } from '../state/store';
import type { APIError } from './http';

/** The answers that the page still shows although their refresh has failed. at is when one was loaded. */
export const outdated = createStore<{ at: number; error: APIError; again: () => void }[]>([]);

/** Lists an answer in outdated, while there is an error and the component is mounted. */
export function useOutdated(at: number | undefined, error: APIError | null, again: () => void): void {
  // biome-ignore lint/correctness/useExhaustiveDependencies: again is a new function at each render, and does the same.
  useLayoutEffect(() => {
    if (!at || !error) return undefined;
    const entry = { at, error, again };
    outdated.set([...outdated.get(), entry]);
    return () => outdated.set(outdated.get().filter((e) => e !== entry));
  }, [at, error]);
}
