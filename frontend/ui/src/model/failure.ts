import { mainRoot, type Trace } from './trace';

/** Reports whether the request has failed. It can succeed although some spans have errors. */
export const requestFailed = (t: Trace): boolean => t.error[mainRoot(t)] === 1;

/** Returns the span in which the failure of the request began, or else the first failure, or -1. The rule is that of
 * causeOf in analysis/listing, which gives the reasons. */
export function failureOrigin(t: Trace): number {
  const ranks = t.spans.map((s, i) => (/cancel/i.test(s.status?.message ?? '') ? -1 : t.end[i]));
  let origin = -1;
  let cause = requestFailed(t) ? mainRoot(t) : t.error.indexOf(1);
  while (cause > origin) {
    origin = cause;
    for (let i = origin + 1; i < origin + t.size[origin]; i++) {
      if (!t.error[i] || (t.parent[i] !== origin && t.service[i] !== t.service[origin])) continue;
      if (cause === origin || ranks[i] > ranks[cause]) cause = i;
    }
  }
  return origin;
}
