// What the page and its Markdown say about an incident.
import type { Counts, Harm } from '../../api/findings';
import { lengthWords } from '../../model/alerts';
import type { Finding, Incident } from '../../model/answers';
import type { CountedSpans } from '../../model/counted';
import { formatFigure, formatSeconds } from '../../model/figures';
import { aboutWords, affectedCallers, affectedWords, blamedService, hasBefore, isOfAllServices, wordsOf } from '../../model/findings';
import { groupDigits } from '../../model/format';
import { endOf } from '../../model/incidents';
import { serviceSubject, type Subject } from '../../model/subject';

/** A line of the page. Only subject may have text from spans or users. */
export interface Fact {
  name: string;
  value?: string;
  subject?: string;
  /** The page that subject names, or the number in value with its spans. */
  page?: Subject;
  /** Whether subject lists the affected callers. */
  callers?: boolean;
  counted?: { n: number; of: CountedSpans };
}

/** The parameters that select the spans of an incident's environment and, while several are open, of its tenant. */
export const scopeOf = (i: Incident): Record<string, string> => ({ environment: i.finding.environment ?? '', ...(i.tenant && { tenant: i.tenant }) });

const count = (n: number): string => groupDigits(Math.round(n));

/** The exact counts of an incident up to a time. */
export interface Tally {
  counts?: Counts;
  until: number;
}

/** Returns the counts in a second answer about an incident, unless that has another end. */
export const tallyOf = (i: Incident, counted?: Incident): Tally | undefined =>
  (counted?.finding.counted && endOf(counted) === endOf(i) ? { counts: counted.finding.counted, until: endOf(i) ?? counted.seen } : undefined);

/** The estimate is that of the impact, in the same words. A count stands in for it only if the two round alike. Any other
 * count follows it: that includes the calls that go wrong anyway, and misses small delays. */
function harmFacts(what: string, { only, time }: CountedSpans, when: string, harm?: Harm, counted?: Counts): Fact[] {
  const facts = (kind: 'lost' | 'delayed'): Fact[] => {
    const name = `${kind === 'lost' ? 'Failed' : 'Slow'} ${what}`;
    const estimate = aboutWords(harm?.[kind] ?? 0);
    const exact = counted?.[kind];
    const estimated = estimate ? [{ name, value: estimate }] : [];
    if (!exact) return estimated;
    const of = { only: { ...only, harm: kind }, what: `${name.toLowerCase()} of the incident`, time };
    const found = { name, value: count(exact), counted: { n: exact, of } };
    return aboutWords(exact) === estimate ? [found] : [...estimated, { ...found, name: `${name} found in traces${when}` }];
  };
  const waited = harm?.waited ? [{ name: `Total delay of ${what} (estimate)`, value: formatSeconds(harm.waited) }] : [];
  return [...facts('lost'), ...facts('delayed'), ...waited];
}

/** Reports whether the finding adds up the times before and after a pause. Its exact counts cover only the return. */
const includesPause = (i: Incident): boolean => (i.returned ?? 0) > i.finding.since;

export function factsOf(i: Incident, tally?: Tally): Fact[] {
  const f = i.finding;
  const measure = f.statusCode ? 'Share of the status' : wordsOf(f).measure;
  const figure = (v: number): string => formatFigure(f.measure, v, Math.max(f.before, f.now));
  const end = endOf(i);
  const named = (name: string, subject?: string, page?: Subject): Fact[] => (subject ? [{ name, subject, page }] : []);
  const service = { name: f.service, serviceNamespace: f.serviceNamespace };
  const dependency: Subject = f.origin === 'wait' ? serviceSubject(blamedService(f)) : { of: 'dependency', name: f.dependency ?? '', kind: '' };
  const time = { start: f.since, end: f.until ?? i.seen };
  const only = { incident: i.id, tenant: i.tenant };
  // A creep counts only its latest calls, and `only` one version, region or pod. The query would find more, as it would in a pause.
  const countsAll = f.kind !== 'creep' && !f.only && !includesPause(i);
  const counted = includesPause(i) ? undefined : tally?.counts;
  const countedTime = { ...time, end: tally?.until ?? time.end };
  // The server shares the count of an ongoing incident for minutes, in which its impact grows.
  const when = !end && i.seen - countedTime.end > 60e3 ? ` of its first ${lengthWords(countedTime.end - i.since)}` : '';
  const calls = f.query && countsAll ? { n: f.calls, of: { q: f.query, what: 'calls of the incident', about: !f.until, time } } : undefined;
  return [
    ...named(f.place ? 'Measured in' : f.dependency ? 'Caller' : f.unexplained ? 'Entry service' : 'Service', isOfAllServices(f) ? '' : f.service, serviceSubject(service)), ...named('Operation', f.operation, serviceSubject(service, f.operation)),
    ...(f.place ? named(f.place.kind === 'zone' ? 'Zone' : 'Node', f.dependency) : named(dependency.of === 'service' ? 'Service' : 'Dependency', f.dependency, dependency)),
    ...named('Environment', f.environment), ...named('Only', f.only), ...named('Status code', f.statusCode),
    ...named('Owner', Object.entries(i.owner ?? {}).map((label) => label.join(': ')).join(', ')),
    { name: end ? 'Duration' : 'Duration so far', value: lengthWords((end ?? i.seen) - i.since) },
    ...(hasBefore(f) ? [{ name: `${measure} before${i.previous ? ' the milder incident' : ''}`, value: figure(f.before) }] : []),
    { name: `${measure} during it`, value: figure(f.now) },
    ...(f.calls !== 0 ? [{ name: f.estimatedFrom ? 'Calls, estimated from a sample' : 'Calls', value: count(f.calls), counted: calls }] : []),
    ...harmFacts('requests', { only, time: countedTime }, when, f.harm, counted),
    ...harmFacts('messages and jobs', { only: { ...only, background: 'true' }, time: countedTime }, when, f.harm?.background, counted?.background),
    ...named(affectedWords(f), affectedCallers(f).join(', ')).map((fact) => ({ ...fact, callers: true })),
  ];
}

const reasons = {
  deletion: 'Its details were removed because spans of its time were deleted.',
  namespaces: 'Its details are hidden because they involve namespaces that you may not see.',
  size: 'Its details were too large to keep.',
};

/** What a reader must know about the rest of the page. */
export function caveatsOf(i: Incident): string[] {
  const numbers = includesPause(i) ? 'The calls and the impact are totals. The measure is that of its return.' : 'The text and the numbers are those of its return.';
  const why = i.finding.whyMinor?.text;
  return [
    why ? `Not paged${i.finding.lines?.impact.includes(why) ? '.' : `: ${why}`}` : '',
    i.retracted ? 'This was a false alarm: the spans of the missing calls arrived late.' : '',
    i.reduced ? reasons[i.reduced] : '',
    i.returned ? `The problem paused and returned. ${numbers}` : '',
  ].filter(Boolean);
}

/** The statement and the error message of a finding, with their headings. */
export const quotesOf = (f: Finding): [string, string][] =>
  Object.entries({ Statement: f.statement ?? '', 'Most common error': f.message ?? '', 'Its root cause': f.rootCause ?? '' }).filter(([, text]) => text);
