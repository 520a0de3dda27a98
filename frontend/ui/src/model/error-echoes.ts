import type { ErrorGroup, ErrorOrigin, Finding } from './answers';
import { gap } from './error-groups';
import { groupDigits } from './format';

/** The part of a group's errors that only repeats one origin. */
export interface Echo {
  group: ErrorGroup;
  count: number;
}

/** A row of the Errors page. Apart from echoes within a group, all rows and their echoes add up to those of all groups. */
export interface Failure {
  group: ErrorGroup;
  /** The group's errors that are not listed as echoes under another row. */
  count: number;
  /** The largest first, but new ones before those. */
  echoes: Echo[];
  /** The origins of errors in count that are not among the groups, as when one service is selected. */
  elsewhere: ErrorOrigin[];
}

export const isFresh = (g: ErrorGroup): boolean => g.state === 'new' || g.state === 'returned';

const total = (parts: { count: number }[]): number => parts.reduce((n, p) => n + p.count, 0);

/** Returns the row that has the errors of an incident. An echo can have origins that ended long before. */
function failureOf(f: Finding, rows: Failure[]): Failure | undefined {
  const isAtSite = ({ group: g }: Echo): boolean => g.last >= f.since && g.operations.some((o) => o.service === f.service && (!f.operation || o.name === f.operation));
  const hasMessage = ({ group: g }: Echo) => g.message && g.message.split(gap).every((part) => f.message?.includes(part));
  const recent = rows.filter((r) => r.group.last >= f.since);
  const inService = recent.filter((r) => r.group.operations.some((o) => o.service === f.service));
  const hasPeer = ({ group: g }: Echo) => g.peer && g.peer === (f.dependency || f.peer);
  const atSite = recent.filter((r) => [r, ...r.echoes].some(isAtSite));
  return atSite.find(hasMessage) ?? inService.find(hasMessage) ?? atSite.find(hasPeer) ?? atSite[0];
}

/** Folds echoes into their origins. A group keeps its row for the errors that arose in it. The most harmful come first:
 * the failures of open incidents in the order of those, and then the ones with the most errors. */
export function foldEchoes(groups: ErrorGroup[], open: Finding[] = []): Failure[] {
  const rows = new Map(groups.map((group): [string, Failure] => [group.id, { group, count: group.count, echoes: [], elsewhere: [] }]));
  for (const row of rows.values()) {
    for (const origin of row.group.echoOf ?? []) {
      const under = rows.get(origin.group);
      if (under) {
        // Nested spans repeat a failure within its own group.
        if (under !== row) under.echoes.push({ group: row.group, count: origin.count });
        row.count -= origin.count;
      } else {
        row.elsewhere.push(origin);
      }
    }
  }
  const shown = [...rows.values()].filter((r) => r.count > 0 || r.echoes.length > 0);
  for (const row of shown) row.echoes.sort((a, b) => Number(isFresh(b.group)) - Number(isFresh(a.group)) || b.count - a.count);
  shown.sort((a, b) => b.count + total(b.echoes) - a.count - total(a.echoes));
  const ofIncidents = open.filter((f) => f.kind === 'errors').flatMap((f) => failureOf(f, shown) ?? []);
  return [...new Set([...ofIncidents, ...shown])];
}

/** Origins of a smaller share of a group's spans would pass for the cause of all. */
const leastOfOrigins = 0.1;

/** Returns the origins that are worth showing on a group's page. One that is not among the groups cannot be named, so it
 * must explain enough by itself. */
export function originsOf(g: ErrorGroup, groups: ErrorGroup[]): (ErrorOrigin & { listed?: ErrorGroup })[] {
  const least = leastOfOrigins * g.count;
  const origins = (g.echoOf ?? []).map((o) => ({ ...o, listed: groups.find((other) => other.id === o.group) }));
  return total(origins) < least ? [] : origins.filter((o) => o.listed || o.count >= least);
}

/** Reports whether a part of a group's count comes from a sample of traces. */
export const isEstimate = (g: ErrorGroup): boolean => Boolean(g.echoSample && g.echoOf);

/** Formats a number of a group's spans, and marks an estimate. A part of the group depends on the sample of traces too. */
export const countText = (n: number, g: ErrorGroup, isPart: boolean): string => `${g.storedCount || (isPart && isEstimate(g)) ? '≈' : ''}${groupDigits(n)}`;
