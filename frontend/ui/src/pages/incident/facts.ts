// What the page and its Markdown say about an incident.
import type { Harm } from '../../api/findings';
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
  /** Whether the line of the impact or the evidence has this figure, and says there what it counts. */
  isInLines?: boolean;
  counted?: { n: number; of: CountedSpans };
}

/** The parameters that select the spans of an incident's environment and, while several are open, of its tenant. */
export const scopeOf = (i: Incident): Record<string, string> => ({ environment: i.finding.environment ?? '', ...(i.tenant && { tenant: i.tenant }) });

const count = (n: number): string => groupDigits(Math.round(n));

/** The numbers of the impact, rounded as there. With spans, they lead to the requests that traces show. */
function harmFacts(what: string, harm?: Harm, spans?: CountedSpans, failed = 'Failed'): Fact[] {
  const fact = (adjective: string, n: number, kind?: 'lost' | 'delayed'): Fact[] => {
    const name = `${adjective} ${what}`;
    const of = spans && kind && { ...spans, only: { ...spans.only, harm: kind }, what: `${name.toLowerCase()} of the incident`, about: true };
    const isInLines = what === 'requests' && kind !== 'delayed';
    return n >= 1 ? [{ name, value: aboutWords(n), isInLines, counted: of && { n, of } }] : [];
  };
  const { lost = 0, refused = 0, delayed = 0, waited = 0 } = harm ?? {};
  const mostFailed = 2 * refused <= lost; // the list has both kinds, so the larger number leads to it
  return [
    ...fact(failed, lost - refused, mostFailed ? 'lost' : undefined), ...fact('Refused or cancelled', refused, mostFailed ? undefined : 'lost'),
    ...fact('Slow', delayed, 'delayed'), ...(waited ? [{ name: `Total delay of ${what} (estimate)`, value: formatSeconds(waited) }] : []),
  ];
}

/** Reports whether the finding adds up the times before and after a pause. Its traces are only listed for the return. */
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
  // Hung requests have no spans to find.
  const countsAll = f.kind !== 'creep' && !f.only && !f.hung && !includesPause(i);
  const harmed = (more = {}): CountedSpans | undefined => (includesPause(i) || f.estimatedFrom || f.hung ? undefined : { only: { ...only, ...more }, time });
  const failed = f.hung ? 'Hung' : 'Failed';
  const calls = f.query && countsAll ? { n: f.calls, of: { q: f.query, what: 'calls of the incident', about: !f.until, time } } : undefined;
  return [
    ...named(f.place ? 'Measured in' : f.dependency ? 'Caller' : f.unexplained ? 'Entry service' : 'Service', isOfAllServices(f) ? '' : f.service, serviceSubject(service)), ...named('Operation', f.operation, serviceSubject(service, f.operation)),
    ...(f.place ? named(f.place.kind === 'zone' ? 'Zone' : 'Node', f.dependency) : named(dependency.of === 'service' ? 'Service' : 'Dependency', f.dependency, dependency)),
    ...named('Environment', f.environment), ...named('Only', f.only), ...named('Status code', f.statusCode),
    ...named('Owner', Object.entries(i.owner ?? {}).map((label) => label.join(': ')).join(', ')),
    { name: end ? 'Duration' : 'Duration so far', value: lengthWords((end ?? i.seen) - i.since) },
    ...(hasBefore(f) ? [{ name: `${measure} before${i.previous ? ' the milder incident' : ''}`, value: figure(f.before), isInLines: true }] : []),
    { name: `${measure} during it`, value: figure(f.now), isInLines: true },
    ...(f.calls !== 0 ? [{ name: f.estimatedFrom ? 'Calls, estimated from a sample' : 'Calls', value: count(f.calls), counted: calls, isInLines: true }] : []),
    ...harmFacts('requests', f.harm, harmed(), failed),
    ...harmFacts('messages and jobs', f.harm?.background, harmed({ background: 'true' }), failed),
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
