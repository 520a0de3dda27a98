import { useState } from 'preact/hooks';
import type { Points, SizeRow, UsageDimension, UsageReport } from '../../api/usage';
import { useShortcuts } from '../../state/keyboard';
import { currentLocation, href, setQuery, useLocation } from '../../state/router';
import { serviceColor } from '../../components/service-colors';
import { Segmented } from '../../components/segmented';
import { TimeChart, type ChartLine } from '../../components/time-chart';
import { formatSize } from '../../model/bytes';
import { formatPercent } from '../../model/figures';
import { formatShare, groupDigits } from '../../model/format';
import { formatMonthly, periodWords } from './period';
import { StoredSpans } from './spans';

export const filters = ['service', 'namespace'] as const;

const dimensions: { value: UsageDimension; label: string }[] = [
  { value: 'service', label: 'Service' }, { value: 'namespace', label: 'Namespace' }, { value: 'operation', label: 'Operation' }, { value: 'attribute', label: 'Attribute' },
];

/** Returns the URL of this page with some parameters changed. null removes a parameter. */
export function usageHref(changes: Record<string, string | null>): string {
  return href('/usage', new URLSearchParams(Object.entries({ ...Object.fromEntries(currentLocation().query), ...changes }).filter((p): p is [string, string] => p[1] !== null)));
}

/** How many rows the table has until the user asks for more. */
const firstRows = 15;

const colorOf = (r: SizeRow, at: number, by: UsageDimension): string => (by === 'service' ? serviceColor(r.name) : `var(--service-${[1, 12, 14, 4, 9, 0][at]})`);

const nameOf = (r: SizeRow, by: UsageDimension): string => (by === 'operation' && r.service ? `${r.service}: ${r.name}` : r.name || `no ${by}`);

/** The charts and the table for the dimension that the URL names. */
export function Breakdown({ of }: { of: UsageReport }) {
  const wanted = useLocation().query.get('by');
  const { value: by, label } = dimensions.find((d) => d.value === wanted) ?? dimensions[0];
  const choose = (d: UsageDimension): void => setQuery({ by: d === 'service' ? '' : d });
  useShortcuts('Usage', [{ keys: ['1', '2', '3', '4'], what: 'By service, namespace, operation, attribute', run: (key) => choose(dimensions[Number(key) - 1].value) }]);
  const { rows, count } = of.by[by];
  const [all, setAll] = useState(false);
  const shown = all || rows.length <= firstRows + 1 ? rows : rows.slice(0, firstRows);
  const chart = (title: string, what: keyof Points) => {
    const lines = rows.flatMap((r, i): ChartLine[] => (r.points ? [{ name: nameOf(r, by), values: r.points[what], color: colorOf(r, i, by) }] : []));
    return (
      <div>
        <h3>{title} <span class="quiet">per {periodWords(of.step).replace(/^1 /, '')}</span></h3>
        <TimeChart label={`${title} by ${by} over time`} start={of.start} step={of.step * 1000} format={formatSize} height={160}
          lines={[{ name: 'all', values: of.points[what], color: 'var(--ink-3)', dashed: true }, ...lines]} />
      </div>
    );
  };
  return (
    <section class="panel" aria-label="Bytes">
      <div class="panel-head">
        <h2>Bytes by</h2>
        <Segmented label="Group by" value={by} choices={dimensions} onChange={choose} />
        {count > shown.length && <p class="headline">The {Math.min(shown.length, rows.length - 1)} largest of {groupDigits(count)}</p>}
      </div>
      <div class="charts usage-charts">{chart('Stored', 'stored')}{chart('Received', 'received')}</div>
      <div class="figures-frame" tabIndex={0}>
        <table class="figures usage-table">
          <thead>
            <tr>
              <th scope="col">{label}</th>
              {(by === 'operation' || by === 'attribute') && <th scope="col">{by === 'operation' ? 'Service' : 'Largest service'}</th>}
              <th scope="col" class="usage-share">Share</th>
              {['Stored', ...(of.price ? ['Per month'] : []), 'Received', by === 'attribute' ? 'Values' : 'Spans', by === 'attribute' ? 'Stored per value' : 'Stored per span']
                .map((name) => <th key={name} scope="col" class="number">{name}</th>)}
            </tr>
          </thead>
          <tbody>{shown.map((r, i) => <Line key={`${by} ${i}`} row={r} at={i} by={by} of={of} />)}</tbody>
        </table>
      </div>
      {shown.length < rows.length && <button type="button" class="text-link usage-more" onClick={() => setAll(true)}>Show {rows.length - shown.length} more rows</button>}
    </section>
  );
}

function Line({ row: r, at, by, of }: { row: SizeRow; at: number; by: UsageDimension; of: UsageReport }) {
  const share = r.storedBytes / of.total.storedBytes;
  const each = r.storedBytes / r.spans;
  const name = <bdi>{r.name || `no ${by}`}</bdi>;
  const next = by === 'service' ? 'attribute' : by === 'namespace' && 'service';
  return (
    <tr>
      <th scope="row" class={r.summary ? 'quiet' : ''}>{next && !r.summary ? <a href={usageHref({ [by]: r.name, by: next })}>{name}</a> : name}</th>
      {(by === 'operation' || by === 'attribute') && (
        <td class="usage-service">
          {r.service && <a href={usageHref({ service: r.service })}><bdi>{r.service}</bdi></a>} {r.serviceShare !== undefined && <span class="quiet">{formatShare(r.serviceShare)}</span>}
        </td>
      )}
      <td class="usage-share"><div><span>{formatPercent(share)}</span><i style={{ width: `${share * 70}%`, background: r.points || (by === 'service' && !r.summary) ? colorOf(r, at, by) : undefined }} /></div></td>
      <td class="number">{formatSize(r.storedBytes)}</td>
      {of.price && <td class="number">{formatMonthly(r.monthlyCost ?? 0, of.price.currency)}</td>}
      <td class="number">{formatSize(r.receivedBytes)}</td>
      <td class="number"><StoredSpans of={of} row={r} by={by} /></td>
      <td class="number quiet">{r.spans === 0 ? '–' : each < 10 ? `${each.toFixed(1)} B` : formatSize(each)}</td>
    </tr>
  );
}
