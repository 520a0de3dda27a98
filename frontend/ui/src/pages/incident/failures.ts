// Finds the call paths that fail more often than before.
import type { PathFigures } from '../../api/breakdown';
import { formatPercent } from '../../model/figures';
import type { Path } from '../breakdown/tree';

const shown = 5;

const shareOf = (f?: PathFigures): number => (f?.calls ? Math.min((f.errors ?? 0) / f.calls, 1) : 0);

/** The added failures per request. */
const riseOf = (p: Path): number => Math.max((p.selection?.errors ?? 0) - (p.baseline?.errors ?? 0), 0);

/** The added failures of a path's callees. Middleware often has no status, so a callee in the same service passes on those below it. */
const riseBelow = (p: Path): number => p.children.reduce((sum, c) => sum + Math.max(riseOf(c), c.service === p.service ? riseBelow(c) : 0), 0);

/** Reports whether the callees of a path have most of its added failures. */
export const isPropagated = (p: Path): boolean => riseBelow(p) > riseOf(p) / 2;

/** Returns the paths with the most added failures, their origins first. A tenth of the largest rise may be chance. */
export function failingPaths(paths: Path[]): Path[] {
  const least = Math.max(...paths.map(riseOf)) / 10;
  const risen = paths.filter((p) => riseOf(p) > least);
  return risen.sort((a, b) => Number(isPropagated(a)) - Number(isPropagated(b)) || riseOf(b) - riseOf(a) || b.depth - a.depth).slice(0, shown);
}

export const failureWords = (p: Path): string => `errors ${formatPercent(shareOf(p.baseline))} → ${formatPercent(shareOf(p.selection))}`;
