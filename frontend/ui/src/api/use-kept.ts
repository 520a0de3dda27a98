import type { Answer } from './http';
import { useAnswer, type Loaded } from './use-answer';

/** So many answers are kept; the one used longest ago goes first. */
const most = 60;

const kept = new Map<string, { version: string; answer: Answer<unknown> }>();

export type Kept<T> = Loaded<T> & {
  /** An older answer is shown while the new one is fetched. */
  stale: boolean;
  again: () => void;
};

/** useAnswer with answers that stay between pages. key says what is asked, and
 * version when: an answer of the same version is not fetched again, one of
 * another is shown until the new one is there. */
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
