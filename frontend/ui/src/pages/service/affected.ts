// An incident names the services that it affects, but not their operations. The traces show those.
import { useMemo } from 'preact/hooks';
import type { Overview } from '../../api/services';
import { getTotals, labelText } from '../../api/span-metrics';
import { useCached } from '../../api/use-cached';
import type { Finding } from '../../model/answers';
import type { ShownRange } from '../../state/range';
import { concerns, wordsOf } from '../../model/findings';
import type { Known } from '../../model/health';
import type { ServiceID } from '../../model/services';
import { narrow } from '../../model/traceql-query';
import { callsOf, failuresOf } from './charts';
import { versionOf } from './operation-neighbours';

/** How much of the end of the range is counted, in milliseconds. */
const counted = 15 * 60e3;

/** Every operation meets a few slow calls. From this share on, they show in its p95. */
const leastShare = 0.05;

export const keyOf = (f: Finding): string => `${f.incidentId} ${f.since}`;

/** The selection of an incident has the calls of only one of the services that use a dependency. This has all. */
export const affectedCalls = (f: Finding): string =>
  (f.dependency || f.origin === 'wait' ? f.selection.replace(/resource\.service\.name = "(\\.|[^"\\])*"/, 'true') : f.selection);

/** Returns, by operation, how many of some requests an incident affects each second. */
async function affectedRates(f: Finding, requests: string, failures: string, range: ShownRange, signal: AbortSignal): Promise<Map<string, number>> {
  const affected = affectedCalls(f);
  const calls = f.kind === 'errors' ? narrow(requests, failures) : requests;
  const from = Math.max(f.since, range.from, range.to - counted);
  const { value } = await getTotals(`((${affected}) << (${calls})) || (${narrow(calls, affected)}) | rate() by (span:operation)`, { from, to: range.to }, signal);
  return new Map(value.series.map((s) => [labelText(s.labels, 'span:operation'), s.values[0] ?? 0]));
}

/** Adds which operations of a service the open incidents affect. It asks nothing without the service's overview. */
export function useAffected(known: Known, service: ServiceID, overview: Overview | undefined, range: ShownRange): Known {
  const row = overview?.services[0];
  const open = row && !known.preliminary ? known.open.filter((f) => concerns(f, service) && f.selection && wordsOf(f).word) : [];
  const requests = callsOf(service, row);
  const got = useCached(`affected ${range.name} ${requests}`, versionOf(range) + open.map((f) => keyOf(f) + f.selection), async (signal) =>
    ({ value: new Map(await Promise.all(open.map(async (f) => [keyOf(f), await affectedRates(f, requests, failuresOf(overview), range, signal)] as const))), incomplete: null }));
  const rates = got.state === 'loaded' ? got.answer.value : undefined;
  return useMemo(() => ({
    ...known,
    affects: (f, { role, name, now }) => role === 'request' && (rates?.get(keyOf(f))?.get(name) ?? 0) > (f.kind === 'errors' ? 0 : leastShare * now.rate),
  }), [known, rates]);
}
