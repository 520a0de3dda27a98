import type { Dimension, Overview, UsageRow } from '../../api/llm';
import { useShortcuts } from '../../state/keyboard';
import { currentLocation, href, setQuery, useLocation } from '../../state/router';
import { Count, OtherOutcomes } from '../../components/doors';
import { Segmented } from '../../components/segmented';
import type { CountedSpans } from '../../model/counted';
import { clockTime, formatPercent, formatSeconds } from '../../model/figures';
import { costGaps, costWords, formatCount } from '../../model/llm';

export const filters = ['model', 'service', 'user'] as const;

const dimensions: { value: Dimension; label: string }[] = [
  { value: 'model', label: 'Model' }, { value: 'service', label: 'Service' }, { value: 'user', label: 'User' }, { value: 'conversation', label: 'Conversation' },
];

/** Returns the URL of this page with some parameters changed. An empty value removes the parameter. */
export function modelsHref(changes: Record<string, string>): string {
  return href('/models', Object.fromEntries(Object.entries({ ...Object.fromEntries(currentLocation().query), ...changes }).filter(([, value]) => value)));
}

/** Returns the calls that the page counts, or those of one row. */
export function modelCalls({ start, end }: Overview, row: Partial<Record<Dimension, string>> = {}): CountedSpans {
  const { query } = currentLocation();
  const only = { ...Object.fromEntries(filters.flatMap((name) => (query.get(name) ? [[name, query.get(name)!]] : []))), ...row };
  const what = ['model calls', ...Object.entries(only).map(([name, value]) => `${name} ${value || 'not recorded'}`)].join(', ');
  return { only: { llm: 'true', ...only }, what, time: { start, end } };
}

/** The usage by the dimension that the URL names. */
export function UsageTable({ of }: { of: Overview }) {
  const wanted = useLocation().query.get('by');
  const at = Math.max(0, dimensions.findIndex((d) => d.value === wanted));
  const { value: by, label } = dimensions[at];
  const choose = (d: Dimension): void => setQuery({ by: d === 'model' ? '' : d });
  useShortcuts('Models', [{ keys: ['1', '2', '3', '4'], what: 'By model, service, user, conversation', run: (key) => choose(dimensions[Number(key) - 1].value) }]);
  const { rows, count } = of.by[by];
  // A name narrows the page to it, and goes on to the next dimension.
  const link = (name: string): string => modelsHref({ [by]: name, by: dimensions[at + 1]?.value ?? by });
  return (
    <section class="panel" aria-label="Usage">
      <div class="panel-head">
        <h2>Usage by</h2>
        <Segmented label="Group by" value={by} choices={dimensions} onChange={choose} />
        {count > rows.length && <p class="headline">The {rows.length} with the highest cost and the most tokens, of {formatCount(count)}</p>}
      </div>
      <div class="figures-frame">
        <table class="figures models-table">
          <thead>
            <tr>
              <th scope="col">{label}</th>
              {['Cost', 'Calls', 'Errors', 'p50', 'p95', 'Input tokens', 'of these cached', 'Output tokens', 'of these reasoning', 'Last call'].map((name) => <th key={name} scope="col" class="number">{name}</th>)}
            </tr>
          </thead>
          <tbody>
            {rows.map((r) => (
              <tr key={r.name}>
                <th scope="row">{r.name ? <a href={link(r.name)}><bdi>{r.name}</bdi></a> : <span class="quiet">not recorded</span>}</th>
                <Cells row={r} calls={modelCalls(of, { [by]: r.name })} currency={of.currency} />
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Cells({ row: r, calls, currency }: { row: UsageRow; calls: CountedSpans; currency: string }) {
  const { input, cacheRead = 0, output, reasoning = 0 } = r.tokens;
  return (
    <>
      <td class="number" title={costGaps(r).join(' ') || undefined}>{costWords(r, currency)}</td>
      <td class="number"><Count n={r.calls} of={calls}>{formatCount(r.calls)}</Count></td>
      <td class="number">
        <Count n={r.errors} of={{ ...calls, failed: true }}>{r.errors > 0 ? `${formatCount(r.errors)} (${formatPercent(r.errors / r.calls)})` : 0}</Count>
        <OtherOutcomes of={r} spans={calls} />
      </td>
      {[r.p50, r.p95].map((s, i) => <td key={i} class="number">{r.calls > 0 && formatSeconds(s)}</td>)}
      {[input, cacheRead, output, reasoning].map((n, i) => <td key={i} class={i % 2 ? 'number quiet' : 'number'}>{formatCount(n)}</td>)}
      <td class="number"><a href={href(`/trace/${r.trace}`, { view: 'conversation' })} title="Open its trace">{clockTime(r.last ?? 0, true)}</a></td>
    </>
  );
}
