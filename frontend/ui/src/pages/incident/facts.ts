// What the page and its Markdown say about an incident.
import type { Counts, Harm } from '../../api/findings';
import type { Deployment } from '../../api/versions';
import { lengthWords, titleOf } from '../../model/alerts';
import type { Episode, Finding, Incident } from '../../model/answers';
import type { CountedSpans } from '../../model/counted';
import { formatFigure, formatSeconds } from '../../model/figures';
import { affectedCallers, affectedWords, blamedService, hasBefore, isOfAllServices, wordsOf } from '../../model/findings';
import { groupDigits } from '../../model/format';
import { endOf, reviewWords } from '../../model/incidents';
import { deliveryWords } from '../../model/receivers';
import { serviceSubject, type Subject } from '../../model/subject';
import { fixedRange, type TimeRange } from '../../model/time-range';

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

export interface Moment {
  at: number;
  what: string;
  subject?: string;
  /** Another incident, whose link ends the sentence. */
  link?: { text: string; id: string };
}

/** The time in which deployments and alerts may belong to an incident. */
export const surroundings = (i: Incident, now: number): TimeRange => fixedRange(i.since - 3600e3, Math.min((endOf(i) ?? now) + 15 * 60e3, now));

/** The parameters that select the spans of an incident's environment and, while several are open, of its tenant. */
export const scopeOf = (i: Incident): Record<string, string> => ({ environment: i.finding.environment ?? '', ...(i.tenant && { tenant: i.tenant }) });

const count = (n: number): string => groupDigits(Math.round(n));

/** A count includes the calls that go wrong anyway, and misses small delays. So the estimate of what the incident has
 * added stays beside it, unless the two are within a fifth of each other. No particular spans are behind an estimate. */
function harmFacts(what: string, { only, time }: CountedSpans, harm?: Harm, counted?: Counts): Fact[] {
  const facts = (kind: 'lost' | 'delayed'): Fact[] => {
    const name = `${kind === 'lost' ? 'Failed' : 'Slow'} ${what}`;
    const estimate = Math.round(harm?.[kind] ?? 0);
    const exact = counted?.[kind];
    const estimated = (of: string): Fact[] => (estimate > 0 ? [{ name: `${of} (estimate)`, value: count(estimate) }] : []);
    if (!exact) return estimated(name);
    const margin = exact / 5 + 1;
    const of = { only: { ...only, harm: kind }, what: `${name.toLowerCase()} of the incident`, time };
    const found = { name, value: count(exact), counted: { n: exact, of } };
    if (estimate > exact + margin) return [...estimated(name), { ...found, name: `${name} found in traces` }];
    return [found, ...(estimate < exact - margin ? estimated(`${name} due to it`) : [])];
  };
  const waited = harm?.waited ? [{ name: `Total delay of ${what} (estimate)`, value: formatSeconds(harm.waited) }] : [];
  return [...facts('lost'), ...facts('delayed'), ...waited];
}

/** Reports whether the finding adds up the times before and after a pause. Its exact counts cover only the return. */
const includesPause = (i: Incident): boolean => (i.returned ?? 0) > i.finding.since;

export function factsOf(i: Incident): Fact[] {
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
  const counted = includesPause(i) ? undefined : f.counted;
  const calls = f.query && countsAll ? { n: f.calls, of: { q: f.query, what: 'calls of the incident', about: !f.until, time } } : undefined;
  return [
    ...named(f.place ? 'Measured in' : f.dependency ? 'Caller' : f.unexplained ? 'Entry service' : 'Service', isOfAllServices(f) ? '' : f.service, serviceSubject(service)), ...named('Operation', f.operation, serviceSubject(service, f.operation)),
    ...(f.place ? named(f.place.kind === 'zone' ? 'Zone' : 'Node', f.dependency) : named(dependency.of === 'service' ? 'Service' : 'Dependency', f.dependency, dependency)),
    ...named('Environment', f.environment), ...named('Only', f.only), ...named('Status code', f.statusCode),
    ...named('Owner', Object.entries(i.owner ?? {}).map((label) => label.join(': ')).join(', ')),
    { name: end ? 'Duration' : 'Duration so far', value: lengthWords((end ?? i.seen) - Math.max(i.since, f.since)) },
    ...(hasBefore(f) ? [{ name: `${measure} before${i.previous ? ' the milder incident' : ''}`, value: figure(f.before) }] : []),
    { name: `${measure} during it`, value: figure(f.now) },
    ...(f.calls !== 0 ? [{ name: f.estimatedFrom ? 'Calls, estimated from a sample' : 'Calls', value: count(f.calls), counted: calls }] : []),
    ...harmFacts('requests', { only, time }, f.harm, counted),
    ...harmFacts('messages and jobs', { only: { ...only, background: 'true' }, time }, f.harm?.background, counted?.background),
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

/** Keeps the deployments and alerts of the services that an incident involves, in its environment. */
function involves(f: Finding, service: string, environment?: string): boolean {
  const services = [f.service, blamedService(f).name, ...(f.suffering ?? [])];
  return services.includes(service) && (!environment || !f.environment || environment === f.environment);
}

/** Keeps the deployments that may have caused an incident, or ended it. */
export const deploymentsOf = (i: Incident, all: Deployment[]): Deployment[] =>
  all.filter((d) => d.at <= (endOf(i) ?? Infinity) && involves(i.finding, d.service, d.environment));

/** Says how an incident has ended whose problem may go on. The other outcomes concern only its alert. */
const endings: Partial<Record<NonNullable<Incident['outcome']>, string>> = {
  displaced: 'A worse incident took its place at the limit on open incidents. The problem may go on',
  expired: 'Clew stopped following it. The problem may go on',
  merged: 'It became a part of another incident',
};

/** Returns what happened around an incident, in order. An alert that names no service may be about any. */
export function momentsOf(i: Incident, deployments: Deployment[], alerts: Episode[], now: number): Moment[] {
  const f = i.finding;
  const end = endOf(i);
  const around = surroundings(i, now);
  // Starts are known to the minute, and a rollout needs some minutes to take effect.
  const inVain = (at: number): boolean => at >= (i.returned ?? i.since) + 60e3 && at <= (end ?? i.seen) - 5 * 60e3;
  const change = (at: number, what: string, subject: string): Moment => ({ at, what: inVain(at) ? `Did not help: ${what.toLowerCase()}` : what, subject });
  const moments = [
    ...deployments.map((d) => change(d.at, 'Deployed', `${d.service} ${d.version}`)),
    ...(f.laterFlags ?? []).map((c) => change(c.at, 'Changed the flag', `${c.flag} to ${c.variant}`)),
  ];
  const add = (at: number | undefined, what: string, subject?: string): void => {
    if (at) moments.push({ at, what, subject });
  };
  if (i.previous) moments.push({ at: i.since, what: 'The problem became worse. It began as', link: { text: 'a milder incident', id: i.previous } });
  else add(i.since, 'The problem began');
  add(i.returned, 'It returned after a pause');
  if (i.sentTo) add(i.notified, 'Sent to', new Intl.ListFormat('en-GB').format(i.sentTo));
  else add(i.notified, i.delivery ? 'Alert raised.' : 'Alert raised', i.delivery && deliveryWords(i.delivery));
  if (end && i.next) moments.push({ at: end, what: 'The problem became worse, and continues as', link: { text: 'another incident', id: i.next } });
  else add(end, (i.outcome && endings[i.outcome]) ?? 'The problem ended');
  add(i.alertEnd, 'Its alert was resolved');
  if (i.review) add(i.review.at, reviewWords[i.review.status] + (i.review.by ? ' by' : ''), i.review.by);
  for (const a of alerts) {
    const overlaps = a.state !== 'pending' && a.since < around.to && (a.resolvedAt ?? now) >= i.since;
    if (!overlaps || !(a.services ?? [f.service]).some((service) => involves(f, service, a.environment))) continue;
    add(a.since, 'Alert fired:', titleOf(a));
    add(a.resolvedAt, a.outcome ? 'Alert ended without a recovery:' : 'Alert resolved:', titleOf(a));
  }
  return moments.sort((a, b) => a.at - b.at);
}
