import { useMemo } from 'preact/hooks';
import { getChart, type Chart } from '../../api/alerts';
import { useCached } from '../../api/use-cached';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { TimeChart, type ChartLine } from '../../components/time-chart';
import { formatValue, labelWords } from '../../model/alerts';
import type { Rule } from '../../model/answers';
import { present } from '../../model/clock';
import { serviceColors } from '../../model/colors';
import { plural, sentence } from '../../model/format';

const hour = 3_600_000;

/** Loads the chart of a rule from a time in milliseconds. Rules are evaluated once a minute, and so is this. */
export function useChart(rule: Rule, start?: number) {
  // Only a new list of rules moves it on, so that a rule that has just been deleted is not asked for.
  const minute = useMemo(() => Math.floor(present() / 60_000), [rule]);
  const query = rule.file ? rule.query : undefined; // only files may repeat a name
  return useCached(`rule chart ${JSON.stringify([rule.name, query, start === undefined])}`, `${minute} ${rule.state} ${rule.stored?.revision}`,
    (signal) => getChart(rule.name, query, start, signal));
}

/** The recent values of a rule. If it fires, the chart starts as long before that as it has fired. */
export function RecentChart({ rule }: { rule: Rule }) {
  const now = present();
  const since = Math.min(now - hour, ...rule.alerts.map((a) => a.since));
  const got = useChart(rule, since - Math.max(2 * hour, now - since));
  return <Answered of={got} what="the chart">{(chart) => <ValuesChart rule={rule} chart={chart} />}</Answered>;
}

/** Draws the values of an alert against its threshold, or the bad calls of an objective against the allowed share. It
 * shades the times in which the rule fired. */
export function ValuesChart({ rule, chart: { start, step, series, threshold, estimate, omittedSeries, warnings } }: { rule: Rule; chart: Chart }) {
  // On a scale from 0, 99.9 % and 99 % of good calls would look the same.
  const shown = (v: number): number => (rule.objective ? 1 - v : v);
  const lines: ChartLine[] = series.map((s, i) => ({
    name: labelWords(s.labels).join(' ') || (rule.objective ? 'bad calls' : 'value'),
    values: s.values.map((v) => (v === null ? null : shown(v))),
    color: series.length === 1 ? 'var(--accent)' : `var(--service-${(1 + i * 11) % serviceColors})`,
  }));
  const points = series[0]?.values ?? [];
  if (threshold !== undefined) lines.push({ name: rule.objective ? 'allowed on average' : 'threshold', values: points.map(() => shown(threshold)), color: 'var(--error)', dashed: true, isExact: true });
  const fired = [...rule.alerts, ...rule.history].filter((e) => e.state !== 'pending');
  const firedAt = (at: number): boolean => fired.some((e) => at + step > e.since && at < (e.resolvedAt ?? Infinity));
  return (
    <>
      {warnings?.filter((w) => !rule.warnings?.includes(w)).map((w) => <Banner key={w}><bdi>{sentence(w)}</bdi></Banner>)}
      {points.length === 0 ? <p class="quiet nothing">There are no values to draw.</p> : (
        <TimeChart still label={`${rule.name} over time`} start={start} step={step} lines={lines} shaded={points.map((_, i) => firedAt(start + i * step))}
          format={(v) => formatValue(rule.objective ? 'ratio' : rule.stored?.alert?.unit, v, estimate)} />
      )}
      {omittedSeries && <p class="quiet">Left out: {plural(omittedSeries, 'line')} further from firing.</p>}
    </>
  );
}
