import { ending } from './otlp';
import { mainRoot, requestBelowRoot, type Trace } from './trace';

/** Reports whether the request has failed. It can succeed although some spans have errors. */
export function requestFailed(t: Trace): boolean {
  const below = requestBelowRoot(t);
  return below ? below.outcome === 'failed' : t.error[mainRoot(t)] === 1;
}

/** Returns the span in which the failure of the request arises, or else the first failure, or -1. Only the server has the
 * rule for that. A trace from a file opens on a failed span without a failed child. */
export function failureOrigin(t: Trace): number {
  const told = t.spans.findIndex((s) => s[ending]?.isOrigin);
  if (told >= 0) return told;
  let deepest = t.error[mainRoot(t)] ? mainRoot(t) : t.error.indexOf(1);
  for (let i = deepest + 1; deepest >= 0 && i < deepest + t.size[deepest]; i++) {
    if (t.error[i]) deepest = i;
  }
  return deepest;
}
