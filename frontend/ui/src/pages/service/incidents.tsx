import { getMatches } from '../../api/span-matches';
import { useCached } from '../../api/use-cached';
import type { Deployment } from '../../api/versions';
import type { ShownRange } from '../../state/range';
import { Cause } from '../../components/overview/finding-lines';
import { Findings, IncidentLink } from '../../components/overview/findings';
import type { Found } from '../../components/overview/use-health';
import { isAbout } from '../../model/alerts';
import type { Finding } from '../../model/answers';
import { blames, concerns, wordsOf } from '../../model/findings';
import type { Row } from '../../model/service-map';
import type { ServiceSubject } from '../../model/subject';
import { otherOperations } from '../../model/traceql';
import { narrow } from '../../model/traceql-query';
import { affectedCalls, keyOf } from './affected';
import { callsOf } from './charts';
import { versionOf } from './operation-neighbours';

/** How much of the end of an incident is searched, in milliseconds. */
const searched = 3600e3;

/** Reports whether some calls are among those that an incident affects, or lead to one. In doubt, they do. */
async function touches(f: Finding, calls: string, range: ShownRange, signal: AbortSignal): Promise<boolean> {
  const affected = affectedCalls(f);
  const to = Math.min(f.until ?? range.to, range.to);
  // Calls that have stopped can be found only before the incident.
  const time = wordsOf(f).word ? { from: Math.max(f.since, to - searched), to } : { from: f.since - searched, to: f.since + 60e3 };
  return getMatches(`((${calls}) >> (${affected})) || (${narrow(calls, affected)})`, '', time, 1, signal).then((a) => a.value.length > 0 || Boolean(a.incomplete), () => true);
}

/** The incidents and alerts of a service or an operation. An incident names the services that it affects but not their
 * operations, so the traces decide which ones an operation has. */
export function Incidents({ subject: { service, operation }, row, found, range, marks }: { subject: ServiceSubject; row?: Row; found: Found; range: ShownRange; marks: Deployment[] }) {
  const all = found.list.filter((f) => concerns(f, service));
  const calls = row && operation !== otherOperations ? callsOf(service, row) : '';
  const isCertain = (f: Finding) => operation === undefined || !f.selection || (blames(f, service) && (f.down || f.operation === operation));
  const doubtful = all.filter((f) => !isCertain(f));
  const got = useCached(`touching ${range.name} ${calls}`, versionOf(range) + doubtful.map((f) => keyOf(f) + f.selection), async (signal) => {
    const verdicts = await Promise.all(doubtful.map(async (f) => [keyOf(f), calls !== '' && await touches(f, calls, range, signal)] as const));
    // The verdicts of cancelled searches must not be cached.
    signal.throwIfAborted();
    return { value: new Map(verdicts), incomplete: null };
  });
  const verdict = (f: Finding) => isCertain(f) || (got.state === 'loaded' ? got.answer.value.get(keyOf(f)) : undefined);
  const elsewhere = all.filter((f) => !f.until && verdict(f) === false);
  const alerts = found.alerts.filter((a) => isAbout(a, service) && (operation === undefined || a.operation === operation));
  return (
    <>
      <Findings found={found} list={all.filter(verdict)} alerts={alerts} range={range} marks={marks} isSorting={doubtful.length > 0 && got.state === 'loading'} />
      {elsewhere.length > 0 && (
        <section class="panel elsewhere" aria-label="Elsewhere in this service">
          <div class="panel-head"><h2>Elsewhere in this service</h2></div>
          {elsewhere.map((f) => <div key={keyOf(f)}><IncidentLink of={f} /><Cause of={f} /></div>)}
        </section>
      )}
    </>
  );
}
