// Relates findings to the services and operations of a page.
import type { Finding } from './answers';
import { groupDigits } from './format';
import { isolated } from './search-form';
import type { ServiceID } from './services';

const isMuted = (f: Finding): boolean => Boolean(f.mutes?.length);

const severities = ['critical', 'major', 'minor'];

/** Orders open incidents: the muted ones last, and otherwise the most severe first. */
export const byUrgency = (a: Finding, b: Finding): number =>
  Number(isMuted(a)) - Number(isMuted(b)) || severities.indexOf(a.severity) - severities.indexOf(b.severity);

/** The incidents that a page shows at first, of a list that begins with the worst: three open ones and all that page,
 * and three ended ones, or up to eight that are not minor. */
export function firstOf(list: Finding[]): Finding[] {
  const open = list.filter((f) => !f.until).filter((f, i) => i < 3 || (f.severity !== 'minor' && !isMuted(f)));
  return [...open, ...list.filter((f) => f.until).filter((f, i) => i < (f.severity === 'minor' ? 3 : 8))];
}

/** Rounds a half as the server does, so that 405 is 400 in a table as in a sentence. */
const twoDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 2, roundingMode: 'halfEven', useGrouping: false });

/** An estimate of requests, rounded as in an incident's impact. It is empty for none. */
export function aboutWords(requests: number): string {
  if (requests < 1) return '';
  return requests < 1.5 ? '1' : `about ${groupDigits(Math.round(Number(twoDigits.format(requests))))}`;
}

/** The requests that an incident has made fail, without the refused ones. It is empty if there are none, or they are not known. */
export const failedRequests = (f: Finding): string => aboutWords((f.harm?.lost ?? 0) - (f.harm?.refused ?? 0));

/** A service without a serviceNamespace stands for all of its name. */
export const isSameService = (a: ServiceID, b: ServiceID): boolean =>
  a.name === b.name && (a.serviceNamespace ?? b.serviceNamespace) === (b.serviceNamespace ?? a.serviceNamespace);

const isOf = (f: Finding, s: ServiceID): boolean => isSameService({ name: f.service, serviceNamespace: f.serviceNamespace ?? f.ownNamespace }, s);

export const isDependency = (f: Finding, s: ServiceID): boolean => isSameService({ name: f.dependency, serviceNamespace: f.dependencyNamespace }, s);

/** The key of an incident that blames nobody: the server's hash of no names. */
const blamesNobody = 'e3b0c44298fc1c14';

/** Reports whether a finding says that all services are silent. Its service and its query are those of the busiest, or of none. */
export const isOfAllServices = (f: Finding): boolean => f.incident === blamesNobody;

/** The service that a finding blames. A wait that only one caller has is reported at that caller. */
export const blamedService = (f: Finding): ServiceID =>
  f.origin === 'wait' && f.dependency ? { name: f.dependency } : { name: f.service, serviceNamespace: f.serviceNamespace };

export const blames = (f: Finding, s: ServiceID): boolean => (f.origin === 'wait' && f.dependency ? isDependency(f, s) : isOf(f, s));

/** Whether a service causes a finding or is affected by it. */
export const concerns = (f: Finding, s: ServiceID): boolean => isOf(f, s) || blames(f, s) || (f.suffering?.includes(s.name) ?? false);

/** The services that a finding affects. The direct caller of a dependency comes first. Alone, it would read as its own caller. */
export function affectedCallers(f: Finding): string[] {
  const names = [...new Set([...(f.dependency ? [f.service] : []), ...(f.suffering ?? [])])];
  return f.place || names.some((name) => name !== f.service) ? names : [];
}

export const affectedWords = (f: Finding): string => (f.place ? 'Affected services' : 'Affected callers');

const longestName = 48;

const withoutTurns = (text: string): string => text.replace(/\p{Bidi_Control}/gu, '');

/** Makes a name safe within a sentence. It is cut if it is long, and cannot change the direction of the words around it. */
export function nameInText(name: string): string {
  const letters = [...withoutTurns(name)];
  return isolated(letters.slice(0, longestName).join('') + (letters.length > longestName ? '…' : ''));
}

/** Applies nameInText to the names in a sentence about a finding. The default is its title. Versions and other
 * values in it cannot turn the text either. */
export function withNames(f: Finding, text = f.title): string {
  const names = [f.service, f.serviceNamespace, f.operation, f.dependency, f.peer, ...(f.suffering ?? [])].flatMap((name) => withoutTurns(name ?? '') || []);
  return names.sort((a, b) => b.length - a.length).reduce((done, name) => done.replaceAll(name, () => nameInText(name)), withoutTurns(text));
}

/** The class that colours an incident: red, amber if it is minor, and grey once it has ended. */
export const incidentTone = (f: Finding, end = f.until): string => (end ? 'over' : f.severity ?? '');

/** The name of each kind's measure, and the adjective for its affected calls. */
export function wordsOf(f: Finding): { measure: string; word?: string } {
  switch (f.kind) {
    case 'errors': return f.hung ? { measure: 'Share of hung requests', word: 'hung' } : { measure: 'Errors', word: 'failed' };
    case 'status': return { measure: f.statusCode ? `Status ${f.statusCode}` : 'Refusals', word: 'affected' };
    case 'silent': case 'traffic': return { measure: 'Calls' };
    case 'lag': return { measure: 'Lag' };
    case 'calls': return { measure: 'Calls for each request' };
    default: return { measure: f.measure, word: 'slow' };
  }
}

/** Names the line in a finding's chart. It is measured where the problem originates, and the title where requests enter. */
export function seriesName(f: Finding): string {
  const { measure } = wordsOf(f);
  if (f.place || isOfAllServices(f)) return measure;
  const where = f.dependency ? ` → ${f.dependency}` : f.operation ? ` (${f.operation})` : '';
  return withNames(f, `${measure} of ${f.service}${where}`);
}

/** Reports whether before is a measurement. It is 0 for an entry that has failed from its first minute. */
export const hasBefore = (f: Finding): boolean => Boolean(f.before || f.baseline);

/** How far a range can reach back from a finding without including an earlier incident. Calls have paused before a
 * silence, so its baseline may end earlier without one. */
export function calmSince({ baseline, since, kind }: Finding): number {
  if (!baseline || kind === 'silent') return 0;
  return since - baseline.end > 2 * 60e3 ? since : Math.min(baseline.start, since);
}
