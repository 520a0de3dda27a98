import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Change, Points, Row } from '../../api/services';
import type { Deployment } from '../../api/versions';
import { setQuery, useLocation } from '../../app/router';
import { changeValues, changeWords, clockTime, formatNumber, formatPercent, formatSeconds } from '../../model/figures';
import { failsMore, readOrder, sortRows, type Order } from '../../model/row-order';
import { Sparkline } from '../sparkline';
import { useVisibleRows } from '../use-visible-rows';

interface Props {
  /** The heading of the name column, such as "Service". */
  of: string;
  rows: readonly Row[];
  points: Points;
  name: (row: Row) => ComponentChildren;
  marks: (row: Row) => readonly Deployment[];
  /** An optional extra column at the end. */
  more?: { title: string; cell: (row: Row) => ComponentChildren };
  /** The other dependencies of name, marks and more. The rows render again when one changes. */
  deps: unknown[];
}

/** A table of services or operations, with their metrics, sparklines and changes. The sort order is in the URL. */
export function RowsTable(props: Props) {
  const order = readOrder(useLocation().query.get('sort'));
  const sorted = useMemo(() => sortRows(props.rows, order), [props.rows, order]);
  const [shown, end] = useVisibleRows(sorted.length);
  // Preact skips rows whose element is unchanged.
  const lines = useMemo(() => sorted.map((row) => <Line key={`${row.kind ?? row.serviceNamespace} ${row.name}`} row={row} table={props} />), [sorted, ...props.deps]);
  const head = (by: Order, title: string, number = true) => (
    <th scope="col" class={`of-${by} ${number ? 'number' : ''}`} aria-sort={by !== order ? undefined : by === 'name' ? 'ascending' : 'descending'}>
      <button type="button" onClick={() => setQuery({ sort: by === 'change' ? '' : by })}>{title}</button>
    </th>
  );
  return (
    <div class="figures-frame">
      <table class="figures health">
        <thead>
          <tr>
            {head('name', props.of, false)}{head('change', 'Change', false)}{head('rate', 'Calls/s')}{head('errors', 'Errors')}{head('p50', 'p50')}{head('p95', 'p95')}
            {props.more && <th scope="col" class="of-more">{props.more.title}</th>}
          </tr>
        </thead>
        <tbody>{lines.slice(0, shown)}</tbody>
      </table>
      <div ref={end} />
    </div>
  );
}

function Line({ row, table }: { row: Row; table: Props }) {
  const { start, end, step } = table.points;
  const marks = table.marks(row).map((m) => (m.at - start) / Math.max(end - start - step, 1)).filter((x) => x >= 0).map((x) => Math.min(x, 1));
  const { now, change } = row;
  const cell = (of: keyof Row['lines'], text: string, least?: number) => {
    const bad = (of === 'rate' && row.silentSince) || (change?.worse && (change.of === of || (change.of === 'mean' && of === 'p95'))) || (of === 'errors' && failsMore(row));
    return (
      <td class={`number of-${of}`}>
        <div class="figure">
          <span class={bad ? 'bad' : ''}>{now.calls > 0 || of === 'rate' ? text : '–'}</span>
          <Sparkline values={row.lines[of]} before={row.linesBefore?.[of]} tone={bad ? 'bad' : 'quiet'} marks={marks} least={least} />
        </div>
      </td>
    );
  };
  return (
    <tr>
      <th scope="row">{table.name(row)}</th>
      <td class="of-change">{row.silentSince ? <Silent since={row.silentSince} /> : change ? <Changed change={change} /> : <span class="quiet">{row.new ? 'new' : '–'}</span>}</td>
      {cell('rate', formatNumber(now.rate))}
      {cell('errors', formatPercent(now.errors / now.calls), 0.05)}
      {cell('p50', formatSeconds(now.p50))}
      {cell('p95', formatSeconds(now.p95))}
      {table.more && <td class="of-more">{table.more.cell(row)}</td>}
    </tr>
  );
}

export const Silent = ({ since }: { since: number }) => <span class="bad">silent since {clockTime(since)}</span>;

export function Changed({ change }: { change: Change }) {
  return <><span class={change.worse ? 'bad' : 'changed'}>{changeWords(change)}</span> <span class="quiet values">{changeValues(change)}</span></>;
}
