import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Points } from '../../api/services';
import type { Deployment } from '../../api/versions';
import { setQuery, useLocation } from '../../state/router';
import { busiestOf, changeValues, changeWords, formatCallsBefore, formatCallsIn, formatPercent, formatPercentile } from '../../model/figures';
import { wordsOf } from '../../model/findings';
import { incidentFigure } from '../../model/health';
import { roleOrder, roles, type Role } from '../../model/roles';
import { failedWaitsText, readOrder, sortRows, type Order } from '../../model/row-order';
import type { Change, Health, Problem, Row } from '../../model/service-map';
import type { Subject } from '../../model/subject';
import { endedWords, isUnhealthy, marksFigure } from '../../model/trouble';
import { Count, OtherOutcomes } from '../doors';
import { Sparkline } from '../sparkline';
import { useVisibleRows } from '../use-visible-rows';

interface Props {
  /** The heading of the name column, such as "Service". */
  of: string;
  rows: readonly Row[];
  points: Points;
  name: (row: Row) => ComponentChildren;
  /** Whose calls a row counts. Without one, its counts are no links. */
  subject?: (row: Row) => Subject | undefined;
  marks: (row: Row) => readonly Deployment[];
  /** An optional extra column at the end. */
  more?: { title: string; cell: (row: Row) => ComponentChildren };
  /** The other dependencies of name, marks and more. The rows render again when one changes. */
  deps: unknown[];
}

const placeOf = (row: Row): number => roleOrder.indexOf(row.role ?? 'request');

/** A table of services or operations, with their metrics and changes. Operations are grouped by role. The sort order is in the URL. */
export function RowsTable(props: Props) {
  const order = readOrder(useLocation().query.get('sort'));
  const sorted = useMemo(() => sortRows(props.rows, order).toSorted((a, b) => placeOf(a) - placeOf(b)), [props.rows, order]);
  const [shown, end] = useVisibleRows(sorted.length);
  const busiest = useMemo(() => busiestOf(props.rows.map((row) => row.now)), [props.rows]);
  // Preact skips rows whose element is unchanged.
  const lines = useMemo(() => sorted.map((row) => <Line key={`${row.kind ?? row.serviceNamespace} ${row.name}`} row={row} busiest={busiest} table={props} />), [sorted, ...props.deps]);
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
            {head('name', props.of, false)}{head('change', 'Change', false)}{head('rate', 'Calls')}{head('errors', 'Errors')}{head('p50', 'p50')}{head('p95', 'p95')}
            {props.more && <th scope="col" class="of-more">{props.more.title}</th>}
          </tr>
        </thead>
        {[...new Set(sorted.slice(0, shown).map((r) => r.role))].map((role) => (
          <tbody key={role}>
            {role && <RoleHead role={role} />}
            {lines.slice(0, shown).filter((_, i) => sorted[i].role === role)}
          </tbody>
        ))}
      </table>
      <div ref={end} />
    </div>
  );
}

/** It spans only the columns that every screen shows. More would add empty ones on a phone. */
function RoleHead({ role }: { role: Role }) {
  return <tr class="role-head"><th scope="rowgroup" colSpan={4}>{roles[role].title} <span class="quiet">{roles[role].note}</span></th><td class="of-rate" /><td class="of-p50" /></tr>;
}

const measureOfTrouble = { failing: 'errors', slower: 'p95', gone: 'rate' } as const;

/** The one measure of a row that is worth a chart: that of its incident, or the one that has changed. */
function changedMeasure(row: Row): keyof Row['lines'] | undefined {
  if (row.problem?.silent) return 'rate';
  const [incident] = row.problem?.incidents ?? [];
  if (incident?.kind === 'errors') return 'errors';
  if (incident && wordsOf(incident).word === 'slow') return 'p95';
  if (row.change) return row.change.of === 'mean' ? 'p95' : row.change.of;
  // Beside an incident's badge, a chart of earlier trouble would pass for that of the incident.
  const trouble = row.trouble?.[0] ?? (incident ? undefined : row.ended?.[0].trouble);
  return trouble && measureOfTrouble[trouble];
}

function Line({ row, busiest, table }: { row: Row; busiest: number; table: Props }) {
  const { start, end, step } = table.points;
  const marks = table.marks(row).map((m) => (m.at - start) / Math.max(end - start - step, 1)).filter((x) => x >= 0).map((x) => Math.min(x, 1));
  const { now } = row;
  const changed = changedMeasure(row);
  const marked = [
    ...(row.trouble ?? []).filter((t) => marksFigure(row, t)).map((t) => measureOfTrouble[t]),
    ...(row.problem?.isCause ? [] : row.problem?.figures ?? []),
    row.problem?.silent && 'rate',
  ];
  const subject = table.subject?.(row);
  const cell = (of: keyof Row['lines'], figure: string, count = 0) => (
    <td class={`number of-${of}`}>
      <Count n={subject ? count : 0} of={{ subject, failed: of === 'errors', time: { start, end } }} class={marked.includes(of) ? 'bad' : ''}>{now.calls > 0 || of === 'rate' ? figure : '–'}</Count>
      {of === 'errors' && subject && <OtherOutcomes of={now} spans={{ subject, time: { start, end } }} />}
    </td>
  );
  return (
    <tr>
      <th scope="row">{table.name(row)}</th>
      <td class="of-change">
        <div class="row-change">
          {changed && <Sparkline values={row.lines[changed]} before={row.linesBefore?.[changed]} tone={!isUnhealthy(row) ? 'quiet' : row.problem?.minor ? 'minor' : 'bad'} marks={marks} />}
          <div><State of={row} busiest={busiest} /></div>
        </div>
      </td>
      {cell('rate', formatCallsIn(now, busiest), now.calls)}
      {cell('errors', formatPercent(now.errors / now.calls), now.errors)}
      {cell('p50', formatPercentile(now.p50))}
      {cell('p95', formatPercentile(now.p95))}
      {table.more && <td class="of-more">{table.more.cell(row)}</td>}
    </tr>
  );
}

/** The badge of a problem, with the figure of its incident. */
export function ProblemTag({ of }: { of?: Problem }) {
  if (!of) return null;
  return <><span class={`problem ${of.minor ? 'minor' : ''}`}>{of.text}</span> <IncidentFigure of={of} /></>;
}

export const IncidentFigure = ({ of }: { of?: Problem }) =>
  (of?.isCause ? <span class={`problem-figure ${of.minor ? 'minor' : ''}`}>{incidentFigure(of)}</span> : null);

/** Says in grey what has ended. Beside an incident's badge, it would read as a part of that. */
export const Ended = ({ of }: { of: Health }) => (of.ended && !of.problem?.incidents.length ? <span class="quiet ended">{endedWords(of).join(', ')}</span> : null);

/** Says what is wrong with a row, and what has changed. An incident takes the place of the time range's figures. */
export function State({ of: row, busiest = row.now.rate }: { of: Row; busiest?: number }) {
  const { problem, change } = row;
  if (problem?.incidents.length) return <ProblemTag of={problem} />;
  const calls = change?.of === 'rate' && row.before ? `${formatCallsBefore(row.before, row.now, busiest)} → ${formatCallsIn(row.now, busiest)}` : undefined;
  const trouble = failedWaitsText(row) || (!change?.worse && row.trouble?.join(', '));
  return (
    <>
      <ProblemTag of={problem} />{' '}
      {trouble && <span class="bad">{trouble} </span>}
      {change ? <Changed change={change} values={calls} /> : row.new && <span class="quiet">new</span>}{' '}
      <Ended of={row} />
    </>
  );
}

export function Changed({ change, values = changeValues(change) }: { change: Change; values?: string }) {
  return <><span class={change.worse ? 'bad' : 'changed'}>{changeWords(change)}</span> {change.of !== 'errors' && <span class="quiet values">{values}</span>}</>;
}
