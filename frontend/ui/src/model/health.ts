// The health that all pages agree on. Their own figures compare with the previous period, in which a long incident
// looks normal.
import { isAbout } from './alerts';
import type { Episode, Finding } from './answers';
import { changeValues, clockTime, formatFigure } from './figures';
import { blamedService, blames, concerns, hasBefore, isDependency, isOfAllServices, isSameService, nameInText, wordsOf } from './findings';
import type { Health, Problem, Row } from './service-map';
import { serviceLabel, type ServiceID } from './services';
import { hadTrouble } from './trouble';

/** What Clew knows to be wrong at the end of a time range. */
export interface Known {
  /** The open incidents that nobody has dismissed, the most urgent first. They include those of other teams, so that
   * the picker of namespaces does not move the blame. */
  open: Finding[];
  firing: Episode[];
  /** The incidents that have ended, the most harmful first. */
  ended?: Finding[];
  /** Set until the traces of the incidents have been read. */
  preliminary?: boolean;
  /** The services that a list must show even without spans. */
  silent?: ServiceID[];
  /** On a service's page, reports whether traces show that an incident affects an operation. */
  affects?: (f: Finding, operation: Row) => boolean;
}

/** Reports whether the cause of a finding is in a service or a dependency. */
export const isCause = (f: Finding, s: ServiceID): boolean => (f.dependency ? isDependency(f, s) : blames(f, s));

const isMinor = (f: Finding): boolean => f.severity === 'minor';

const ranks = { affectedByMinor: 1, minor: 2, affected: 3, alert: 4, incident: 5, silent: 6 };

const incidentProblem = (f: Finding): Problem =>
  ({ text: `incident since ${clockTime(f.since)}`, rank: isMinor(f) ? ranks.minor : ranks.incident, minor: isMinor(f), incidents: [f], isCause: true });

/** The figure of the incident that something causes, as on its card: "errors 0 % → 30 %". Those of the time range mix it
 * with calm minutes and earlier trouble, and must not stand beside it. brief omits the figure from before. */
export function incidentFigure(problem: Problem | undefined, brief = false): string {
  if (!problem?.isCause) return '';
  const [f] = problem.incidents;
  const compares = !brief && f.kind !== 'lag' && hasBefore(f);
  const name = wordsOf(f).measure.replace(/^./, (first) => first.toLowerCase());
  const colon = f.kind === 'status' ? ':' : ''; // its name ends with a number
  return `${name}${colon} ${compares ? changeValues({ ...f, of: f.measure }) : formatFigure(f.measure, f.now)}`;
}

const mostNamed = 2;

/** The order of the names must not depend on which incidents the picker of namespaces has listed first. */
const byNaming = (a: Finding, b: Finding): number => Number(isMinor(a)) - Number(isMinor(b)) || a.since - b.since;

function affectedProblem(by: Finding[]): Problem {
  const names = [...new Set([...by].sort(byNaming).map((f) => nameInText(f.dependency || f.service)))];
  const more = names.splice(mostNamed).length;
  const minor = by.every(isMinor);
  return { text: `affected by ${more ? `${names.join(', ')} and ${more} more` : names.join(' and ')}`, rank: minor ? ranks.affectedByMinor : ranks.affected, minor, incidents: by };
}

/** Returns the worst problem of something that causes some incidents, and is affected by others. */
export function worstProblem(known: Known, caused: Finding[], affecting: Finding[]): Problem | undefined {
  const [worst] = caused.map(incidentProblem).concat(affecting.length > 0 ? affectedProblem(affecting) : []).sort((a, b) => b.rank - a.rank);
  return worst && known.preliminary ? { ...worst, text: `${worst.text} (preliminary)` } : worst;
}

/** An alert does not hide the incidents that explain it. */
function withAlert(problem?: Problem): Problem {
  const text = problem ? `alert firing, ${problem.text}` : 'alert firing';
  return { text, rank: ranks.alert, incidents: problem?.incidents ?? [], isCause: problem?.isCause };
}

/** Returns the problem of a service or a dependency, or of one operation of a service. */
export function problemOf(known: Known, s: ServiceID, operation?: Row): Problem | undefined {
  const isNamed = (by: { operation?: string }): boolean => !operation || by.operation === operation.name;
  const silence = known.open.find((f) => blames(f, s) && (f.down ? isNamed(f) || operation?.role === 'request' : f.kind === 'silent' && operation && isNamed(f)));
  if (silence) return { text: `silent since ${clockTime(silence.since)}`, rank: ranks.silent, silent: true, incidents: [silence] };
  const open = known.open.filter((f) => !isOfAllServices(f));
  const traced = open.filter((f) => operation && known.affects?.(f, operation));
  const caused = open.filter((f) => isCause(f, s) && (isNamed(f) || traced.includes(f)));
  const worst = worstProblem(known, caused, (operation ? traced : open).filter((f) => !isCause(f, s) && concerns(f, s)));
  const fires = known.firing.some((a) => isAbout(a, s) && isNamed(a));
  const problem = fires && (worst?.rank ?? 0) < ranks.alert ? withAlert(worst) : worst;
  return problem && { ...problem, figures: traced.filter((f) => f.kind !== 'status').map((f) => (f.kind === 'errors' ? 'errors' : 'p95')) };
}

/** Adds the times of an ended incident that has slowed something down. Its own figures show a slowdown only against a
 * faster previous period, which a new installation lacks. */
export function withEndedSlowdown<T extends Health>(h: T, known: Known, s: ServiceID, operation?: Row): T {
  const f = known.ended?.find((o) => o.kind === 'slow' && (operation ? isCause(o, s) && o.operation === operation.name : isCause(o, s) || concerns(o, s)));
  if (!f?.until || hadTrouble(h, 'slower')) return h;
  return { ...h, ended: [...(h.ended ?? []), { trouble: 'slower', since: f.since, until: f.until }] };
}

export const isSilence = (f: Finding): boolean => (f.down || f.kind === 'silent') && !isOfAllServices(f);

/** Returns each service that has stopped, wholly or in part, once. */
export const silentServices = (list: Finding[]): ServiceID[] => [...new Map(list.filter(isSilence).map(blamedService).map((s) => [serviceLabel(s), s])).values()];

export const noCalls = { calls: 0, errors: 0, rate: 0, mean: 0, p50: 0, p95: 0 };

/** Returns the silent services that a list lacks, because their last spans are older than its previous period. */
export const missingFrom = (listed: ServiceID[], { silent = [] }: Known): ServiceID[] =>
  silent.filter((s) => !listed.some((other) => isSameService(s, other)));

export const withSilent = (rows: Row[], known: Known): Row[] =>
  [...rows, ...missingFrom(rows, known).map((s) => ({ ...s, incoming: true, now: noCalls, lines: { rate: [], errors: [], p50: [], p95: [] } }))];

export const byProblem = (a: { problem?: Problem }, b: { problem?: Problem }): number => (b.problem?.rank ?? 0) - (a.problem?.rank ?? 0);

const byTrouble = (a: Row, b: Row): number => Number(Boolean(b.trouble)) - Number(Boolean(a.trouble));

/** Marks the rows that have a problem, and moves them to the top, followed by those whose trouble goes on. They are services, or the operations of the given one. */
export const withProblems = (rows: readonly Row[], known: Known, service?: ServiceID): Row[] =>
  rows.map((row) => ({ ...withEndedSlowdown(row, known, service ?? row, service && row), problem: problemOf(known, service ?? row, service && row) }))
    .sort((a, b) => byProblem(a, b) || byTrouble(a, b));

/** An alert that fired longer than this before an incident began is about something else. */
const longestLead = 10 * 60e3;

/** The measures of the incidents that can explain an alert with a measure. */
const measuresLike = { errors: ['errors', 'status'], duration: ['p50', 'p95', 'p99', 'perRequest'] };

/** Reports whether an alert is about other calls of its service than an incident: another operation than those that the
 * incident names, or the calls to a peer that has no part in it. */
function isOfOtherCalls(a: Episode, f: Finding): boolean {
  const { server } = a.labels;
  if (server && server !== f.peer && server !== f.dependency && !concerns(f, { name: server })) return true;
  const named = [f, ...(f.affected?.endpoints ?? [])].filter((e) => e.operation && a.services?.includes(e.service));
  return Boolean(a.operation) && !f.down && named.length > 0 && named.every((e) => e.operation !== a.operation);
}

/** Returns the one of some incidents that is about the same problem as an alert. */
export function incidentOf(a: Episode, incidents: Finding[]): Finding | undefined {
  const isIn = (f: Finding, environment?: string): boolean => !environment || !f.environment || [f.environment, ...(f.otherEnvironments ?? [])].includes(environment);
  const fitting = incidents.filter((f) => a.since > f.since - longestLead && isIn(f, a.environment) && !isOfOtherCalls(a, f)
    && (f.down || !a.measure || measuresLike[a.measure].includes(f.measure)));
  const isOwn = (f: Finding): boolean =>
    isAbout(a, { name: f.service, serviceNamespace: f.serviceNamespace ?? f.ownNamespace }) || isAbout(a, { name: f.dependency, serviceNamespace: f.dependencyNamespace });
  return fitting.find(isOwn) ?? fitting.find((f) => f.suffering?.some((name) => isAbout(a, { name })));
}
