import type { Answer } from './http';
import { useCached, type Cached } from './use-cached';

/** Like useCached, for a list or a map. If the server cannot tell quickly which trouble has ended, it shows the figures
 * first, and asks again with examine. */
export function useConfirmed<T extends { unconfirmed?: boolean }>(request: string, version: string, get: (signal: AbortSignal, examine: boolean) => Promise<Answer<T>>): Cached<T> {
  const quick = useCached(request, version, (signal) => get(signal, false));
  const isUnconfirmed = quick.state === 'loaded' && Boolean(quick.answer.value.unconfirmed);
  const isDue = isUnconfirmed && !quick.stale;
  const whole = useCached(`examined ${request}`, isDue ? version : 'waits', async (signal) => {
    if (!isDue) await new Promise(() => {});
    return get(signal, true);
  });
  // An older confirmed answer stays during a refresh, or else ended trouble would turn red each time.
  return isUnconfirmed && whole.state === 'loaded' && !whole.outdated ? { ...whole, stale: quick.stale || whole.stale, again: quick.again } : quick;
}
