import { criticalPath, type CriticalPath } from '../../model/critical-path';
import type { OTLPTraces } from '../../model/otlp';
import { findRepeats, type Repeats } from '../../model/repeats';
import { selfTimes } from '../../model/self-time';
import { buildTrace, type Trace } from '../../model/trace';
import { findWarnings, type Warnings } from '../../model/warnings';

/** A trace with the values that are computed from it once. */
export interface Analysis {
  t: Trace;
  self: Float64Array;
  path: CriticalPath;
  repeats: Repeats;
  warnings: Warnings;
  /** The model and the tokens of calls of language models, by span ID. */
  notes?: ReadonlyMap<string, string>;
}

export function analyse(traces: OTLPTraces): Analysis {
  const t = buildTrace(traces);
  return { t, self: selfTimes(t), path: criticalPath(t), repeats: findRepeats(t), warnings: findWarnings(t) };
}

/** The share of the critical path that each service has, largest first. */
export function serviceShares({ t, path }: Analysis): { name: string; share: number; spans: number }[] {
  const sums = t.services.map((name) => ({ name, share: 0, spans: 0 }));
  for (let i = 0; i < t.count; i++) {
    sums[t.service[i]].share += path.time[i] / (path.total || 1);
    sums[t.service[i]].spans++;
  }
  return sums.sort((a, b) => b.share - a.share || b.spans - a.spans);
}
