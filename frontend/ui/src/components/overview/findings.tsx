import { useState } from 'preact/hooks';
import { getFindings, type Finding } from '../../api/findings';
import { useCached } from '../../api/use-cached';
import type { Deployment } from '../../api/versions';
import { rangeHref, type ShownRange } from '../../app/range';
import { href } from '../../app/router';
import { serviceColor } from '../../app/service-colors';
import { changeValues, clockTime, formatFigure } from '../../model/figures';
import { serviceLabel, serviceParams, type ServiceID } from '../../model/services';
import { fixedRange } from '../../model/time-range';
import { otherOperations } from '../../model/traceql';
import { Answered } from '../answered';
import { IncompleteBanner } from '../banner';
import { Estimated } from '../estimated';
import { TimeChart } from '../time-chart';
import { Causes } from './causes';

interface Props {
  range: ShownRange;
  marks: readonly Deployment[];
  /** Shows only findings that this service causes or is affected by. */
  service?: ServiceID;
  /** True while the page is loading its own metrics. */
  pageLoads: boolean;
}

/** The number of findings shown initially. */
const first = 3;

/** Lists the findings. It renders nothing if there are none. */
export function Findings({ range, marks, service, pageLoads }: Props) {
  const [all, setAll] = useState(false);
  // The findings themselves load quickly. Their common attributes require reading spans.
  const quick = useCached(`findings ${range.name}`, range.version, (signal) => getFindings(range, false, signal));
  // The slower request waits, so that it does not compete for CPU with the page's first requests and rendering.
  const waits = pageLoads || quick.state === 'loading' || quick.stale;
  const whole = useCached(`causes ${range.name}`, waits ? 'waits' : range.version, async (signal) => {
    await new Promise((resolve) => waits || setTimeout(resolve, 100));
    return getFindings(range, true, signal);
  });
  const best = whole.state === 'loaded' || quick.state === 'failed' ? whole : quick;
  if (best.state === 'loading') return null;
  if (best.state === 'failed') return <Answered of={best} what="findings">{() => null}</Answered>;
  const list = best.answer.value.findings.filter((f) => service === undefined || f.suffering?.includes(service.name)
    || (f.service === service.name && (f.serviceNamespace ?? service.serviceNamespace) === (service.serviceNamespace ?? f.serviceNamespace)));
  const pending = whole.state === 'loading' ? 'Looking for what these calls have in common…' : whole.state === 'failed' ? `Could not find what these calls have in common. ${whole.error.message}` : '';
  if (list.length === 0) return <IncompleteBanner of={best.answer.incomplete} onRetry={best.again} />;
  return (
    <section class="findings" aria-label="Findings">
      <IncompleteBanner of={best.answer.incomplete} onRetry={best.again} />
      <div class="finding-cards">
        {(all ? list : list.slice(0, first)).map((f) => <Card key={f.id} finding={f} marks={marks.filter((m) => m.service === f.service)} pending={pending} range={range} />)}
      </div>
      {list.length > first && (
        <button type="button" class="button" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Fewer findings' : `${list.length - first} more`}</button>
      )}
    </section>
  );
}

function Card({ finding: f, marks, pending, range }: { finding: Finding; marks: Deployment[]; pending: string; range: ShownRange }) {
  const service = { name: f.service, serviceNamespace: f.serviceNamespace };
  const slow = f.kind === 'slow';
  const word = slow ? 'slow' : 'failed';
  const measure = slow ? f.measure : 'errors';
  // The Explore link covers the regression and an equally long period before it.
  const to = f.until ?? range.to;
  const around = fixedRange(f.since - Math.max(to - f.since, 5 * 60e3), to);
  // The selection repeats the query's conditions, which Explore already has in its query field.
  const repeated = f.query.replace(/ }$/, ' && ');
  const diff = f.selection.startsWith(repeated) ? `{ ${f.selection.slice(repeated.length)}` : f.selection;
  return (
    <article class={`finding ${f.until ? 'over' : ''}`}>
      <div class="finding-words">
        <h2>
          <span class="swatch" style={{ background: serviceColor(f.service) }} />
          <a href={rangeHref('/service', serviceParams(service, 'name'))}>
            <bdi>{f.title}</bdi> {f.until ? `from ${clockTime(f.since)} to ${clockTime(f.until)}` : `since ${clockTime(f.since)}`}
          </a>
        </h2>
        <p>
          {slow ? measure : 'Errors'}{f.operation && <> of <b><bdi>{f.operation === otherOperations ? 'rare operations' : f.operation}</bdi></b></>}{f.dependency && <> in <b><bdi>{f.dependency}</bdi></b></>}:{' '}
          {changeValues({ ...f, of: measure })}.{f.message && <> Mostly <q><bdi>{f.message}</bdi></q>.</>}
        </p>
        {f.estimatedFrom ? <p><Estimated from={f.estimatedFrom} /></p> : null}
        <Causes finding={f} word={word} pending={pending} />
        {f.suffering?.length ? <p class="quiet">Affected callers: <bdi>{f.suffering.slice(0, 4).join(', ')}</bdi>{f.suffering.length > 4 && ` and ${f.suffering.length - 4} more`}.</p> : null}
      </div>
      <TimeChart bare label={`${measure} over time`} height={104} start={f.series.start} step={f.series.step} marks={marks} top={slow ? 2 * f.now : undefined}
        lines={[{ name: measure, values: f.series.values, color: f.until ? 'var(--warn)' : 'var(--error)', filled: true }]} format={(v) => formatFigure(measure, v)} />
      <div class="next-steps">
        <a href={rangeHref('/explore', { q: f.query, diff }, around)}>{slow ? 'What is different?' : 'What do they have in common?'}</a>
        {!slow && <a href={rangeHref('/errors', serviceParams(service))}>View errors</a>}
        {f.example && <a href={href('/trace/' + f.example.traceId, { span: f.example.spanId })}>A {word} trace</a>}
        {f.example && <a href={href('/compare', { a: f.example.traceId, span: f.example.spanId, ...(f.normal && { b: f.normal.traceId, bSpan: f.normal.spanId }) })}>Compare with a normal trace</a>}
        <a href={rangeHref('/map', { service: serviceLabel(service) })}>Map</a>
      </div>
    </article>
  );
}
