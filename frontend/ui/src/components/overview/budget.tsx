import { useMemo } from 'preact/hooks';
import { getObjectives, type Objective, type ObjectiveWindow } from '../../api/objectives';
import { useCached } from '../../api/use-cached';
import type { ShownRange } from '../../state/range';
import { href, useEnvironment } from '../../state/router';
import { inEnvironment } from '../../model/alerts';
import { formatPercent, formatSeconds } from '../../model/figures';
import { Icon } from '../icon';

const none: Objective[] = [];

/** Returns the current state of the objectives, regardless of the time range, or none until they are loaded. It
 * leaves out those of other environments than the selected one. */
export function useObjectives(range: ShownRange): Objective[] {
  const got = useCached('objectives', range.version, getObjectives);
  const all = got.state === 'loaded' ? got.answer.value : none;
  const selected = useEnvironment();
  return useMemo(() => all.filter((o) => !selected || !o.environment || o.environment === selected), [all, selected]);
}

/** "99.9 % without an error and within 300 ms, over 30d". */
export const objectiveWords = (o: Objective): string =>
  `${Number((o.target * 100).toFixed(4))} % good${o.fasterThanSeconds ? ` and within ${formatSeconds(o.fasterThanSeconds)}` : ''} over ${o.window}${inEnvironment(o.environment)}`;

export const objectiveHref = (o: Objective): string => href('/objective', { name: o.name });

/** Reports whether some calls of a window are sampled. */
export const isEstimate = (w?: ObjectiveWindow): boolean => w?.storedCalls !== undefined && Math.round(w.calls) > w.storedCalls;

/** Shows an objective's remaining error budget. */
export function Budget({ of }: { of: Objective }) {
  if (of.budgetLeft === undefined) return <span class="quiet">not yet known</span>;
  const firing = of.alerts?.some((a) => a.state === 'firing');
  return (
    <span class={`budget ${of.budgetLeft <= 0 || firing ? 'bad' : ''}`} title={`${of.name}: ${objectiveWords(of)}`}>
      <span class="meter"><i style={{ width: `${Math.max(of.budgetLeft, 0) * 100}%` }} /></span>
      {of.budgetLeft > 0 ? `${isEstimate(of.total) ? '≈' : ''}${formatPercent(of.budgetLeft)} left` : 'used up'}{firing && ', alert firing'}
      {of.warnings?.length ? <span title={of.warnings.join('\n')}><Icon name="warning" /><span class="sr-only">{of.warnings.join(' ')}</span></span> : null}
    </span>
  );
}
