import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Calls, Diff, DiffRow, Side } from '../../api/compare';
import { setQuery, useLocation } from '../../state/router';
import { serviceColor } from '../../components/service-colors';
import { Segmented } from '../../components/segmented';
import { useGradual } from '../../components/use-gradual';
import { formatSeconds } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import { spanHref } from './sides';

const views = [
  { value: 'main', label: 'Main', what: 'Call paths that fail in only one trace or explain much of the time difference, and their ancestors' },
  { value: 'differences', label: 'Differences', what: 'Call paths that differ, and their ancestors' },
  { value: 'largest', label: 'Largest first', what: 'All call paths, sorted by the difference in self time or queue time' },
  { value: 'all', label: 'All', what: 'All call paths' },
];

/** Deeper rows are not indented further, and show their depth instead. */
const mostIndent = 12;

/** With more differences than this, the page opens in the Main view, so that the cause is visible. */
const fewRows = 16;

const moreOwn = (r: DiffRow): number => (r.a?.own ?? 0) - (r.b?.own ?? 0);

const moreQueued = (r: DiffRow): number => (r.a?.queued ?? 0) - (r.b?.queued ?? 0);

/** The larger of the differences in self time and in queue time. */
const sizeOf = (r: DiffRow): number => Math.max(Math.abs(moreOwn(r)), Math.abs(moreQueued(r)));

/** Returns the indexes of the rows in a view. */
function rowsOf({ rows, a, b }: Diff, view: string): number[] {
  const all = [...rows.keys()];
  if (view === 'largest') return all.sort((a, b) => sizeOf(rows[b]) - sizeOf(rows[a]));
  if (view === 'all') return all;
  const main = (r: DiffRow): boolean => sizeOf(r) >= 0.02 * Math.max(a.duration, b.duration) || !r.a?.errors !== !r.b?.errors;
  const shown = rows.map((r) => !!(r.cause || (r.differs && (view !== 'main' || main(r)))));
  for (let i = rows.length - 1; i >= 0; i--) if (shown[i] && rows[i].parent >= 0) shown[rows[i].parent] = true;
  return all.filter((i) => shown[i]);
}

const hasQueues = (diff: Diff): boolean => diff.rows.some((r) => r.a?.queued || r.b?.queued);

/** Both traces as one tree of call paths. */
export function Rows({ diff }: { diff: Diff }) {
  const wanted = useLocation().query.get('rows');
  const [main, differences] = useMemo(() => ['main', 'differences'].map((v) => rowsOf(diff, v).length), [diff]);
  const view = views.find((v) => v.value === wanted)?.value ?? (differences > fewRows && main > 0 ? 'main' : 'differences');
  const rows = useMemo(() => {
    const most = Math.max(...diff.rows.map((r) => Math.abs(moreOwn(r))));
    const queues = hasQueues(diff);
    return rowsOf(diff, view).map((i) => <Row diff={diff} row={diff.rows[i]} most={most} queues={queues} flat={view === 'largest'} />);
  }, [diff, view]);
  const drawn = useGradual(rows, 8);
  const smaller = Math.max(differences - rows.length, 0);
  const alike = diff.rows.length - rows.length - smaller;
  return (
    <section class="panel" aria-labelledby="compare-rows">
      <div class="panel-head">
        <h2 id="compare-rows">Call paths</h2>
        <span class="quiet">Self time is the time during which none of a span’s children ran.</span>
        <Segmented label="Which call paths" value={view} choices={views} onChange={(v) => setQuery({ rows: v })} />
      </div>
      {rows.length > 0 && (
        <div class="figures-frame">
          <table class={`figures compare-rows ${hasQueues(diff) ? 'with-queues' : ''}`} aria-labelledby="compare-rows">
            <thead>
              <tr>
                <th scope="col">Service and operation</th>
                {['Calls', ...(hasQueues(diff) ? ['Queued'] : []), 'Total', 'Self time'].flatMap((name) => ['A', 'B'].map((side) => (
                  <th key={name + side} scope="col" class={`number of-${side} ${name === 'Calls' ? 'count' : ''}`}>{name} {side}</th>
                )))}
                <th scope="col" class="compare-more">Self time, A − B</th>
              </tr>
            </thead>
            <tbody>{drawn}</tbody>
          </table>
        </div>
      )}
      {(smaller > 0 || alike > 0 || diff.omittedRows) && (
        <p class="compare-note quiet">
          {smaller > 0 && `${plural(smaller, 'more call path is', 'more call paths are')} under Differences. `}
          {alike > 0 && `${plural(alike, 'call path is', 'call paths are')} similar in both traces. `}
          {diff.omittedRows && `${plural(diff.omittedRows, 'call path', 'call paths')} that differ least are left out.`}
        </p>
      )}
    </section>
  );
}

function Row({ diff, row: r, most, queues, flat }: { diff: Diff; row: DiffRow; most: number; queues: boolean; flat: boolean }) {
  const parent: DiffRow | undefined = diff.rows[r.parent];
  const more = moreOwn(r);
  const only = !r.b ? 'A' : !r.a ? 'B' : '';
  const pair = (cell: (c: Calls, side: Side, letter: string) => ComponentChildren, stress = '') => (['A', 'B'] as const).map((letter) => {
    const [calls, side] = letter === 'A' ? [r.a, diff.a] : [r.b, diff.b];
    return <td key={letter} class={`number of-${letter} ${stress}`}>{calls ? cell(calls, side, letter) : <span class="quiet">–</span>}</td>;
  });
  return (
    <tr class={r.cause ? 'cause' : r.differs ? '' : 'alike'}>
      <th scope="row">
        <div class="compare-path" style={{ paddingLeft: `${flat ? 0 : Math.min(r.depth, mostIndent) * 12}px` }}
          title={`${r.service}: ${r.name}${parent ? `\nbelow ${parent.service}: ${parent.name}` : ''}`}>
          {!flat && (r.depth > mostIndent || r.depth > (parent?.depth ?? -1) + 1 ? <span class="compare-depth">level {groupDigits(r.depth + 1)}</span> : <span class="sr-only">level {r.depth + 1}</span>)}
          <span class="swatch" style={{ background: serviceColor(r.service) }} />
          <span class="compare-names"><bdi class="quiet">{r.service}</bdi> <bdi>{r.name}</bdi></span>
          {only && <span class={`compare-tag side-${only}`}>only in {only}</span>}
          {(r.a?.errors || r.b?.errors) && <span class="compare-tag fails">fails in {r.a?.errors && r.b?.errors ? 'both' : r.a?.errors ? 'A' : 'B'}</span>}
          {r.cause && <span class="sr-only">named in the summary</span>}
        </div>
      </th>
      {pair((c) => groupDigits(c.count), r.a && r.b && r.a.count !== r.b.count ? 'stress' : '')}
      {queues && pair((c) => (c.queued ? formatSeconds(c.queued) : ''), r.differs && Math.abs(moreQueued(r)) > Math.abs(moreOwn(r)) ? 'stress' : '')}
      {pair((c) => formatSeconds(c.total))}
      {pair((c, side, letter) => <a href={spanHref(side, c.span)} title={`Open ${c.count > 1 ? (c.errors ? 'a failed' : 'the longest') : 'the'} span in trace ${letter}`}>{formatSeconds(c.own)}</a>)}
      <td class="compare-more">
        <div>
          <span>{more > 0 ? '+' : ''}{more === 0 ? '0' : formatSeconds(more)}</span>
          <span class="compare-bar"><span class={more > 0 ? 'side-A' : 'side-B'} style={{ width: `${most > 0 ? (100 * Math.abs(more)) / most : 0}%` }} /></span>
        </div>
      </td>
    </tr>
  );
}
