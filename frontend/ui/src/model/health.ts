// The health that all pages agree on. Their own figures compare with the previous period, in which a long incident
// looks normal.
import type { Episode } from '../api/alerts';
import type { Finding } from '../api/findings';
import type { Row } from '../api/services';
import { clockTime } from './figures';
import { blames, concerns, isOfAllServices, nameInText } from './findings';
import type { ServiceID } from './services';

/** What Clew knows to be wrong at the end of a time range. */
export interface Known {
  /** The open incidents that nobody has dismissed, the most harmful first. */
  open: Finding[];
  firing: Episode[];
}

/** The worst that is known of a service, an operation or a dependency. */
export interface Problem {
  text: string;
  /** The higher, the more urgent. */
  rank: number;
  minor?: boolean;
  silent?: boolean;
}

/** Reports whether the cause of a finding is in a service or a dependency. */
export const isCause = (f: Finding, s: ServiceID): boolean => (f.dependency ? f.dependency === s.name : blames(f, s));

const isMinor = (f: Finding): boolean => f.severity === 'minor';

const ranks = { affectedByMinor: 1, minor: 2, affected: 3, alert: 4, incident: 5, silent: 6 };

export const incidentProblem = (f: Finding): Problem => ({ text: `incident since ${clockTime(f.since)}`, rank: isMinor(f) ? ranks.minor : ranks.incident, minor: isMinor(f) });

/** Returns the problem of a service or a dependency, or of one operation of a service. */
export function problemOf({ open, firing }: Known, s: ServiceID, operation?: Pick<Row, 'name' | 'role'>): Problem | undefined {
  const isNamed = (by: { operation?: string }): boolean => !operation || by.operation === operation.name;
  const silence = open.find((f) => blames(f, s) && (f.down ? isNamed(f) || operation?.role === 'request' : f.kind === 'silent' && operation && isNamed(f)));
  if (silence) return { text: `silent since ${clockTime(silence.since)}`, rank: ranks.silent, silent: true };
  const problems = open.filter((f) => !isOfAllServices(f)).flatMap((f): Problem[] => {
    if (isCause(f, s) && isNamed(f)) return [incidentProblem(f)];
    if (operation || !concerns(f, s)) return [];
    return [{ text: `affected by ${nameInText(f.dependency || f.service)}`, rank: isMinor(f) ? ranks.affectedByMinor : ranks.affected, minor: isMinor(f) }];
  });
  if (firing.some((a) => a.services?.includes(s.name) && isNamed(a))) problems.push({ text: 'alert firing', rank: ranks.alert });
  return problems.sort((a, b) => b.rank - a.rank)[0];
}

export const byProblem = (a: { problem?: Problem }, b: { problem?: Problem }): number => (b.problem?.rank ?? 0) - (a.problem?.rank ?? 0);

/** Marks the rows that have a problem, and moves them to the top. They are services, or the operations of the given one. */
export const withProblems = (rows: readonly Row[], known: Known, service?: ServiceID): Row[] =>
  rows.map((row) => ({ ...row, problem: problemOf(known, service ?? row, service && row) })).sort(byProblem);

/** An alert that fired longer than this before an incident began is about something else. */
const longestLead = 10 * 60e3;

/** Returns the open incident that is about the same problem as an alert. */
export function incidentOf(a: Episode, open: Finding[]): Finding | undefined {
  // The search for an alert's traces tells what it measures.
  const search = new URLSearchParams(a.search);
  const ofDuration = search.has('minDuration') || search.get('sort') === 'slowest';
  const ofErrors = search.get('tags')?.includes('"error"');
  const fitting = open.filter((f) => a.since > f.since - longestLead && (!a.environment || !f.environment || a.environment === f.environment)
    && (f.down || (ofErrors ? f.kind === 'errors' || f.kind === 'status' : !ofDuration || ['p50', 'p95', 'p99', 'perRequest'].includes(f.measure))));
  const names = (list: string[]) => list.some((name) => a.services?.includes(name));
  return fitting.find((f) => names([f.service, f.dependency]) && (!a.operation || !f.operation || a.operation === f.operation))
    ?? fitting.find((f) => names(f.suffering ?? []));
}
