import { useEffect } from 'preact/hooks';
import { getConversation, getOverview, type Overview } from '../../api/llm';
import { useCached } from '../../api/use-cached';
import { hasModels } from '../../components/has-models';
import { useRange } from '../../state/range';
import { useLocation } from '../../state/router';
import { alertHref } from '../../components/alert-link';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Conversation } from '../../components/conversation';
import { CountedTime } from '../../components/counted-time';
import { Estimated } from '../../components/estimated';
import { TimeChart, type ChartLine } from '../../components/time-chart';
import { CostGaps, UsageFacts } from '../../components/usage-facts';
import { useTitle } from '../../components/use-title';
import { formatNumber, formatSeconds } from '../../model/figures';
import { formatCost, formatCount } from '../../model/llm';
import { rangeWords, untilNow } from '../../model/time-range';
import '../../styles/models.css';
import { filters, modelCalls, modelsHref, UsageTable } from './table';

/** The Models page. It shows the usage of language models, or the conversation that the URL names. */
export default function ModelsPage() {
  const id = useLocation().query.get('conversation');
  return <div class="page models">{id ? <OneConversation key={id} id={id} /> : <Usage />}</div>;
}

function OneConversation({ id }: { id: string }) {
  useTitle(`Conversation ${id}`);
  const range = useRange();
  const got = useCached(`conversation ${JSON.stringify([range.name, id])}`, range.version, (signal) => getConversation(range, id, signal));
  return (
    <>
      <a class="models-back" href={modelsHref({ conversation: '', by: 'conversation' })}>‹ All conversations</a>
      <div class="page-head"><h1>Conversation <bdi>{id}</bdi></h1></div>
      <Answered of={got} what="the conversation">
        {(t) => (t.steps.length === 0 ? <p class="quiet">No trace of this conversation is within a day of the time range ({rangeWords(range)}).</p> : (
          <>
            <dl class="facts">
              <div><dt>Traces</dt><dd>{new Set(t.steps.map((s) => s.trace)).size}</dd></div>
              {t.users && <div><dt>User</dt><dd class="wraps"><bdi>{t.users.join(', ')}</bdi></dd></div>}
              <UsageFacts usage={t.total} currency={t.currency} />
            </dl>
            <Conversation transcript={t} />
          </>
        ))}
      </Answered>
    </>
  );
}

function Usage() {
  useTitle('Models');
  const { query } = useLocation();
  const range = useRange();
  const only = filters.flatMap((name) => (query.get(name) ? [[name, query.get(name)!]] : []));
  const got = useCached(`models ${JSON.stringify([range.name, only])}`, range.version, (signal) => getOverview(range, Object.fromEntries(only), signal));
  const loaded = got.state === 'loaded' ? got.answer.value : undefined;
  useEffect(() => { if (loaded?.by.model.count) hasModels.set(true); }, [loaded]);
  return (
    <>
      <div class="page-head">
        <h1>Language models</h1>
        {only.map(([name, value]) => (
          <a key={name} class="button models-filter" href={modelsHref({ [name]: '' })} title="Remove this filter">{name}: <bdi>{value}</bdi> ×</a>
        ))}
        {loaded && <CountedTime of={loaded} />}
        <Estimated from={loaded?.estimatedFrom} />
      </div>
      <Answered of={got} what="the usage of models">
        {(o) => (
          <>
            {o.cut && <Banner>{o.cut.join(' ')}</Banner>}
            {o.by.model.count === 0
              ? <p class="panel models-none quiet" role="status">No calls of language models{only.length > 0 && ' match the filters'} in this time range ({rangeWords(range)}).</p>
              : <><Totals of={o} /><Charts of={o} /><UsageTable of={o} /></>}
          </>
        )}
      </Answered>
    </>
  );
}

function Totals({ of }: { of: Overview }) {
  const { total, currency } = of;
  return (
    <>
      <dl class="facts">
        <UsageFacts usage={total} currency={currency} spans={modelCalls(of)} />
        <div><dt>Duration</dt><dd>p50 {formatSeconds(total.p50)}, p95 {formatSeconds(total.p95)}</dd></div>
      </dl>
      <CostGaps of={of} />
    </>
  );
}

function Charts({ of: { points, start, step, currency, total } }: { of: Overview }) {
  const { query } = useLocation();
  // The metrics of language models have no label for the user.
  const alertOn = (measure: string): string | undefined =>
    (query.get('user') ? undefined : alertHref({ of: 'models', model: query.get('model') || undefined, service: query.get('service') || undefined }, measure));
  const chart = (measure: string, title: string, lines: (ChartLine & { values: number[] })[], format: (v: number) => string) => (
    <section class="panel" aria-label={title}>
      <div class="panel-head"><h2>{title}</h2><p class="headline">per {step === 60 ? 'minute' : formatSeconds(step)}</p></div>
      <TimeChart label={`${title} over time`} start={start} step={step * 1000} lines={lines.map((l) => ({ ...l, values: untilNow(l.values, start, step * 1000) }))}
        format={format} height={120} alert={alertOn(measure)} />
    </section>
  );
  return (
    <div class="charts">
      {chart('rate', 'Calls', [{ name: 'calls', values: points.calls, color: 'var(--accent)', filled: true }, { name: 'errors', values: points.errors, color: 'var(--error)' }], formatNumber)}
      {chart('tokens', 'Tokens', [{ name: 'input', values: points.input, color: 'var(--accent)', filled: true }, { name: 'output', values: points.output, color: 'var(--warn)' }], formatCount)}
      {total.cost > 0 && chart('cost', 'Cost', [{ name: 'cost', values: points.cost, color: 'var(--accent)', filled: true }], (v) => formatCost(v, currency))}
    </div>
  );
}
