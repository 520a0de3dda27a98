import type * as api from '../model/schema';

export type Lack = api.FindingsLack;

/** Returns what an answer lacks, without some kinds, rolesNote, and the screening that a large fleet always gets. Every
 * other kind is a warning, also one of a later release. */
export function warningsOf({ lacks = [] }: { lacks?: Lack[] }, quiet: readonly Lack['kind'][] = []): Lack[] {
  return lacks.filter(({ kind }) => kind !== 'screened' && kind !== 'roles' && !quiet.includes(kind));
}

/** Whether a lack may hide whole incidents, and not only details of those that are listed. */
export const hidesIncidents = ({ kind }: Lack): boolean => kind !== 'details' && kind !== 'reviews';

/** The server's reason for whatever a timeout has left undone. Its advice follows. */
const outOfTime = /[:;] the query ran out of time.*/s;

export const isTimeout = (l: Lack): boolean => outOfTime.test(l.text);

/** Says what a lack leaves out. It has neither the advice on timeouts, which is the same for all, nor the names of sources. */
function clauseOf(l: Lack): string {
  return l.kind === 'unread' && isTimeout(l) ? 'some spans were not read' : l.text.replace(outOfTime, '').replace(', so choose a shorter time range', '');
}

export const lackClauses = (lacks: readonly Lack[]): string[] => [...new Set(lacks.map((l) => (isTimeout(l) ? clauseOf(l) : l.text)))];

export const lacksText = (lacks: readonly Lack[]): string => [...new Set(lacks.map((l) => l.text))].join('; ');

/** Says that older data may count other spans as requests. It is no warning, because asking again does not help. */
export const rolesNote = ({ lacks = [] }: { lacks?: Lack[] }): string => lacksText(lacks.filter((l) => l.kind === 'roles'));

/** Says which part of the spans a list was chosen from, if not from all. */
export const truncationNote = ({ lacks = [] }: { lacks?: Lack[] }): string => lacksText(lacks.filter((l) => l.kind === 'truncated'));
