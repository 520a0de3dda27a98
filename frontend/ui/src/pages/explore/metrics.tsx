import { change } from './address';
import { Cut, Panel } from './panel';
import type { Scene } from './scene';
import type { Latest } from './use-latest';
import type { Metrics } from '../../api/span-metrics';
import type { Deployment } from '../../api/versions';
import { rangeHref } from '../../state/range';
import { serviceColor } from '../../components/service-colors';
import { alertHref } from '../../components/alert-link';
import { Answered } from '../../components/answered';
import { TimeChart } from '../../components/time-chart';
import { formatValue } from '../../model/alerts';
import type { Unit } from '../../model/answers';
import { serviceColors } from '../../model/colors';
import { drawnTime, lengthOf, type Columns } from '../../model/columns';
import { formatDuration, groupDigits, plural } from '../../model/format';
import { callsOf, quantityOf, ranked, textAmong, valueText, type Series } from '../../model/series';
import { measures, readMeasure, withWeights } from '../../model/traceql-measure';
import { isDuration } from '../../model/traceql-query';
import { spell, splitAt, words } from '../../model/traceql-tokens';

/** Series with the query that produced them. The last result stays visible while a new query loads. */
export type Drawn = Metrics & { query: string; columns: Columns; sampled?: boolean; totals?: Series[] };

/** More lines cannot be told apart. */
const mostLines = 12;

/** Shows a metrics query as a chart and a table of statistics. */
export function MetricsPanel({ scene, of, marks }: { scene: Scene; of: Latest<Drawn>; marks: Deployment[] }) {
  const tail = words(scene.parts.tail);
  const compared = tail[1]?.text === 'compare' && spell(tail.slice(3, tail.findIndex((t) => t.text === '}') + 1));
  const head = compared && <a class="explore-aside" href={rangeHref('/explore', { q: scene.parts.spans, diff: compared })}>Rank the differences</a>;
  return (
    <Panel name="metrics" title="Over time" head={head} of={of}>
      <Answered of={of} what="the series">{(drawn) => <Chart of={drawn} marks={marks} />}</Answered>
    </Panel>
  );
}

function nameOf(s: Series, all: Series[]): string {
  const compared = s.labels[0]?.key === '__meta_type';
  const parts = s.labels.map(({ key, value }) => {
    const text = textAmong(value, all.flatMap((other) => other.labels.filter((l) => l.key === key).map((l) => l.value)));
    if (compared && !key.startsWith('__')) return `${key} = ${text}`;
    return key === 'p' ? `p${Number((Number(text) * 100).toFixed(3))}` : key === '__bucket' ? `up to ${Number(Number(text).toPrecision(3))}` : text || '""';
  });
  return parts.join(' · ') || 'value';
}

function serviceOf(s: Series): string | undefined {
  const label = s.labels.find(({ key }) => /^(resource)?\.service\.name$/.test(key));
  return label && valueText(label.value);
}

/** Returns the unit of a query's values. Any other result of several queries than an error ratio has no known unit. */
function unitOf(query: string): Unit {
  if (readMeasure(query)?.measure === 'errors') return 'ratio';
  const calls = callsOf(query);
  if (calls.length !== 1 || words(query)[0].text === '(') return '';
  const [{ name, argument }] = calls;
  return name === 'rate' ? 'rate' : !/^(histogram|count)/.test(name) && isDuration(argument) ? 'seconds' : '';
}

/** A query runs as it was typed. This says whether it weighs the sampled spans of the time range. */
function Weighting({ query }: { query: string }) {
  const hints = splitAt(words(query), 'with')[1] ?? [];
  const at = hints.findIndex((t) => t.text === 'extrapolate');
  if (at >= 0 && hints[at + 2]?.text === 'true') return <p class="explore-note quiet">Some spans are sampled, so these are estimates.</p>;
  return (
    <p class="explore-note quiet">
      Some spans in this time range are sampled, and this query counts only stored spans.{' '}
      {at < 0 && <button type="button" class="explore-link" onClick={() => change({ q: withWeights(query) })}>Estimate the traffic before sampling</button>}
    </p>
  );
}

/** Says why a query has no series. That spans match does not mean that they give it a value. */
function whyEmpty(query: string): string {
  const measured = readMeasure(query);
  if (!measured) return 'The query has no value in this time range.';
  if (measured.measure === 'errors' && measured.by) return 'No failed span matches in this time range.';
  if (measured.field && !isDuration(measured.field)) return `No matching span in this time range has ${measured.measure === 'distinct' ? 'a value' : 'a number'} in ${measured.field}.`;
  return 'No span matches in this time range.';
}

function Chart({ of, marks }: { of: Drawn; marks: Deployment[] }) {
  const quantity = quantityOf(of.query);
  const all = ranked(of.series, of.columns, quantity, of.totals);
  const wantsLowest = words(of.query).some((t) => t.text === 'bottomk');
  if (wantsLowest) all.reverse();
  const unit = unitOf(of.query);
  // A division has only the groups that both of its sides have.
  const hidesGroups = unit === 'ratio' && Boolean(readMeasure(of.query)?.by);
  if (all.length === 0) return <p class="explore-nothing"><strong>No series.</strong> <bdi>{whyEmpty(of.query)}</bdi></p>;
  // Several lines of one service could not be told apart in its colour.
  const onePerService = new Set(all.map(serviceOf)).size === all.length;
  const lines = all.slice(0, mostLines).map((s, i) => {
    const service = onePerService && serviceOf(s);
    const color = service ? serviceColor(service) : all.length === 1 ? 'var(--accent)' : `var(--service-${(1 + i * 11) % serviceColors})`;
    return { ...s, name: unit === 'ratio' && !hidesGroups ? measures.errors.title : nameOf(s, all), color };
  });
  const isEstimate = Boolean(of.inexact) || callsOf(of.query).some((call) => call.name === 'quantile_over_time');
  const format = (v: number): string => formatValue(unit, v, isEstimate);
  // Rules cannot use compare().
  const alert = all[0].labels[0]?.key === '__meta_type' ? undefined : alertHref({ of: 'query', q: of.query, unit });
  const { step, count } = of.columns;
  const hasShortColumn = lengthOf(of.columns, 0) < 1 || lengthOf(of.columns, count - 1) < 1;
  const lacksValues = of.series.some((s) => s.labels[0]?.key === '__meta_error');
  const headings = ['Lowest', 'Mean', 'Highest', ...(of.totals ? ['Whole range'] : [])];
  return (
    <>
      <Cut why={of.cut} />
      {of.inexact && <p class="explore-note quiet">These counts are not exact: {of.inexact}.</p>}
      {of.sampled && !of.query.includes('count_distinct_over_time') && <Weighting query={of.query} />}
      <div class="explore-chart">
        <TimeChart label={`${plural(lines.length, 'line')} of ${of.query}`} start={drawnTime(of.columns).from} step={step} lines={lines} format={format} marks={marks} height={260} alert={alert} />
      </div>
      <div class="figures-frame">
        <table class="figures">
          <thead><tr><th scope="col">Series</th>{headings.map((h) => <th scope="col" class="number" key={h}>{h}</th>)}</tr></thead>
          <tbody>
            {lines.map(({ name, color, lowest, mean, highest, total }) => (
              <tr>
                <th scope="row" class="explore-name" title={name}>
                  <span class="match-span"><span class="swatch" style={{ background: color }} /><bdi class="match-words">{name}</bdi></span>
                </th>
                {[lowest, mean, highest].map((v) => <td class="number">{format(v)}</td>)}
                {of.totals && <td class="number">{total === undefined ? '–' : format(total)}</td>}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {quantity !== 'level' && hasShortColumn && (
        <p class="explore-note quiet">
          A point covers {formatDuration(step * 1e6)}. The first and the last have only the part that is in the time range{quantity === 'rate' && ', and are averaged with their neighbours'}.
        </p>
      )}
      {lacksValues && <p class="explore-note quiet">Some attributes have more values than compare() returns, so a series can lack some of its points.</p>}
      {hidesGroups && <p class="explore-note quiet">A group without any errors has no line.</p>}
      {all.length > mostLines && <p class="explore-note quiet">These are the {mostLines} of {groupDigits(all.length)} series with the {wantsLowest ? 'lowest' : 'highest'} {quantity === 'level' ? 'peaks' : 'totals'}. Add a filter{!wantsLowest && <>, or <code>| bottomk({mostLines})</code>,</>} to see others.</p>}
    </>
  );
}
