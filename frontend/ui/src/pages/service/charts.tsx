import type { ComponentChildren } from 'preact';
import type { Overview } from '../../api/services';
import type { Deployment } from '../../api/versions';
import { countedHref } from '../../state/range';
import { alertHref } from '../../components/alert-link';
import { Count, ErrorShare, OtherOutcomes, subjectHref } from '../../components/doors';
import { useComparison, type Measure } from '../../components/overview/comparison';
import { TimeChart, type ChartLine } from '../../components/time-chart';
import { roundDuration } from '../../model/durations';
import { formatCalls, formatNumber, formatPercent, formatPercentile } from '../../model/figures';
import type { Row } from '../../model/service-map';
import { inService, type ServiceID } from '../../model/services';
import { rowSubject } from '../../model/subject';
import { failedCondition, otherOperations, spanset } from '../../model/traceql';
import { errorsColor, hadTrouble } from '../../model/trouble';

/** The spans that a row counts, in TraceQL. */
export const callsOf = (service: ServiceID, row?: Row): string => row?.query ?? spanset(row?.condition ?? inService(service));

/** The spans of a service that count as failed, in TraceQL. */
export const failuresOf = (overview?: Overview): string => spanset(overview?.outcomes?.failed ?? failedCondition(true));

/** Returns the URL of the editor for an alert on a row. No query selects the folded operations, so they have none. */
const alertOn = (service: ServiceID, row: Row, measure?: string): string | undefined =>
  (row.kind && row.name === otherOperations ? undefined : alertHref(rowSubject(service, row), measure));

/** Charts of rate, errors and duration, each compared with an earlier time. */
export function Charts({ service, row, points, marks }: { service: ServiceID; row: Row; points: Overview; marks: Deployment[] }) {
  const { now } = row;
  const calls = { subject: rowSubject(service, row), time: points };
  const { control, linesOf, figure: earlier } = useComparison(calls.subject, points, row);
  const chart = (measure: Measure, title: string, figure: ComponentChildren, drawn: ChartLine[], format: (v: number) => string, link?: ComponentChildren) => (
    <section class="panel" aria-label={title}>
      <div class="panel-head"><h2>{title}</h2><p class="headline">{figure}</p>{earlier(measure)}{link}</div>
      <TimeChart label={`${title} over time`} start={points.start} step={points.step} lines={drawn} format={format} marks={marks} alert={alertOn(service, row, measure)} />
    </section>
  );
  const attributesOf = (diff: string): string => countedHref('/explore', { q: callsOf(service, row), diff }, points);
  const next = (text: string, to: string) => <a class="next" href={to}>{text}</a>;
  // Slow calls differ in where their time goes, and often in none of their own attributes.
  const whereTimeGoes = subjectHref(calls.subject, 'breakdown', { compare: hadTrouble(row, 'slower') && row.before ? 'before' : 'slowest' });
  // The threshold for slow calls is the lower of the previous and the current p95.
  const slow = Math.min(row.before?.p95 ?? Infinity, now.p95) * 1e9;
  const slowCalls = attributesOf(`{ duration > ${roundDuration(slow, 'floor')} }`);
  return (
    <>
      {control}
      <div class="charts">
        {chart('rate', 'Calls', <Count n={now.calls} of={calls}>{formatCalls(now, ' per second')}</Count>, linesOf('rate', 'calls per second', 'var(--accent)'), formatNumber)}
        {chart('errors', 'Errors', now.calls > 0 && <><ErrorShare of={now} spans={calls} /><OtherOutcomes of={now} spans={calls} /></>, linesOf('errors', 'errors', errorsColor(row)), formatPercent,
          now.errors > 0 && next('Compare attributes', attributesOf(failuresOf(points))))}
        {chart('p95', 'Duration', now.calls > 0 && <a href={slowCalls} title="Explore the slow calls">p95 {formatPercentile(now.p95)}</a>, [...linesOf('p95', 'p95', 'var(--warn)'), { name: 'p50', values: row.lines.p50, color: 'var(--accent)' }], formatPercentile,
          now.calls > 0 && next('Call paths', whereTimeGoes))}
      </div>
    </>
  );
}
