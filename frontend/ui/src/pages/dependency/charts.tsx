import type { ComponentChildren } from 'preact';
import type { Dependency } from '../../api/statements';
import { alertHref } from '../../components/alert-link';
import { Count, ErrorShare } from '../../components/doors';
import { useComparison, type Measure } from '../../components/overview/comparison';
import { TimeChart, type ChartLine } from '../../components/time-chart';
import { formatCalls, formatNumber, formatPercent, formatPercentile } from '../../model/figures';
import { plural } from '../../model/format';
import { errorsColor } from '../../model/trouble';
import { subjectOf } from './subject';

/** Charts of rate, errors and duration, each compared with an earlier time. */
export function Charts({ of: d }: { of: Dependency }) {
  const { node: { now, kind }, charts } = d;
  const calls = { subject: subjectOf(d), time: d };
  const { control, linesOf, figure: earlier } = useComparison(calls.subject, charts, { ...charts, now });
  const chart = (measure: Measure, title: string, figure: ComponentChildren, drawn: ChartLine[], format: (v: number) => string) => (
    <section class="panel" aria-label={title}>
      <div class="panel-head"><h2>{title}</h2><p class="headline">{figure}</p>{earlier(measure)}</div>
      <TimeChart label={`${title} over time`} start={charts.start} step={charts.step} lines={drawn} format={format}
        alert={alertHref(subjectOf(d), measure)} />
    </section>
  );
  const isQueue = kind === 'queue';
  return (
    <>
      {control}
      <div class="charts">
        {chart('rate', isQueue ? 'Messages sent' : 'Calls', <Count n={now.calls} of={calls}>{isQueue && now.rate < 1 ? plural(now.calls, 'message') : formatCalls(now, ' per second')}</Count>, linesOf('rate', 'per second', 'var(--accent)'), formatNumber)}
        {chart('errors', 'Errors', now.calls > 0 && <ErrorShare of={now} spans={calls} />, linesOf('errors', 'errors', errorsColor(d.node)), formatPercent)}
        {chart('p95', isQueue ? 'Time to send' : 'Duration', now.calls > (d.node.waits?.calls ?? 0) && `p50 ${formatPercentile(now.p50)}, p95 ${formatPercentile(now.p95)}`,
          [...linesOf('p95', 'p95', 'var(--warn)'), { name: 'p50', values: charts.lines.p50, color: 'var(--accent)' }], formatPercentile)}
      </div>
    </>
  );
}
