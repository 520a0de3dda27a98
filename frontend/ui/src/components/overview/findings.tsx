import { useState } from 'preact/hooks';
import { getFindings, type Finding } from '../../api/findings';
import { useCached } from '../../api/use-cached';
import type { Deployment } from '../../api/versions';
import { rangeHref, type ShownRange } from '../../app/range';
import { href } from '../../app/router';
import { serviceColor } from '../../app/service-colors';
import { changeValues, clockTime, formatFigure } from '../../model/figures';
import { blamedService, concerns } from '../../model/findings';
import { serviceLabel, serviceParams, type ServiceID } from '../../model/services';
import { fixedRange } from '../../model/time-range';
import { otherOperations } from '../../model/traceql';
import { alertHref } from '../alert-link';
import { Answered } from '../answered';
import { Banner, IncompleteBanner } from '../banner';
import { Estimated } from '../estimated';
import { TimeChart } from '../time-chart';
import { Causes } from './causes';

interface Props {
  found: ReturnType<typeof useFindings>;
  range: ShownRange;
  marks: readonly Deployment[];
  /** Shows only findings that this service causes or is affected by. */
  service?: ServiceID;
  operation?: string;
}

/** The number of findings shown initially. */
const first = 3;

const none: Finding[] = [];

/** Loads the findings of a time range. pageLoads is true while the page is loading its own metrics. */
export function useFindings(range: ShownRange, pageLoads: boolean) {
  // The findings themselves load quickly. Their common attributes require reading spans.
  const quick = useCached(`findings ${range.name}`, range.version, (signal) => getFindings(range, false, signal));
  // The slower request waits, so that it does not compete for CPU with the page's first requests and rendering.
  const waits = pageLoads || quick.state === 'loading' || quick.stale;
  const whole = useCached(`causes ${range.name}`, waits ? 'waits' : range.version, async (signal) => {
    await new Promise((resolve) => waits || setTimeout(resolve, 100));
    return getFindings(range, true, signal);
  });
  const best = whole.state === 'loaded' || quick.state === 'failed' ? whole : quick;
  return { best, whole, list: best.state === 'loaded' ? best.answer.value.findings : none };
}

/** Lists the findings. It renders nothing if there are none. */
export function Findings({ found, range, marks, service, operation }: Props) {
  const [all, setAll] = useState(false);
  const { best, whole } = found;
  if (best.state === 'loading') return null;
  if (best.state === 'failed') return <Answered of={best} what="findings">{() => null}</Answered>;
  const list = found.list.filter((f) => service === undefined || concerns(f, service, operation));
  const pending = whole.state === 'loading' ? 'Looking for what these calls have in common…' : whole.state === 'failed' ? `Could not find what these calls have in common. ${whole.error.message}` : '';
  // Other clauses name fixed limits, about which the user can do nothing here.
  const advice = best.answer.value.incomplete?.split('; ').find((clause) => clause.includes('shorter time range'));
  const lacks = advice && !best.answer.incomplete
    ? <Banner onRetry={best.again}><strong>Findings may be missing:</strong> {advice}.</Banner>
    : <IncompleteBanner of={best.answer.incomplete} onRetry={best.again} />;
  if (list.length === 0) return lacks;
  return (
    <section class="findings" aria-label="Findings">
      {lacks}
      <div class="finding-cards">
        {(all ? list : list.slice(0, first)).map((f) => <Card key={`${f.incidentId} ${f.since}`} finding={f} marks={marks.filter((m) => m.service === blamedService(f).name)} pending={pending} range={range} />)}
      </div>
      {list.length > first && (
        <button type="button" class="button" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Fewer findings' : `${list.length - first} more`}</button>
      )}
    </section>
  );
}

/** The name of each kind's measure, and the adjective for its affected calls. */
function wordsOf(f: Finding): { measure: string; word?: string } {
  switch (f.kind) {
    case 'errors': return { measure: 'Errors', word: 'failed' };
    case 'status': return { measure: `Status ${f.statusCode}`, word: 'affected' };
    case 'silent': case 'traffic': return { measure: 'Calls' };
    case 'lag': return { measure: 'Lag' };
    case 'calls': return { measure: 'Calls for each request' };
    default: return { measure: f.measure, word: 'slow' };
  }
}

export function Card({ finding: f, marks, pending, range }: { finding: Finding; marks: Deployment[]; pending: string; range: ShownRange }) {
  const service = blamedService(f);
  const { measure, word } = wordsOf(f);
  const slow = word === 'slow';
  const tone = f.until || f.severity === 'minor' ? 'var(--warn)' : 'var(--error)';
  // The Explore link covers the finding and an equally long period before it.
  const to = f.until ?? range.to;
  const around = fixedRange(f.since - Math.max(to - f.since, 5 * 60e3), to);
  // The selection repeats the query's conditions, which Explore already has in its query field.
  const repeated = f.query.replace(/ }$/, ' && ');
  const diff = f.selection.startsWith(repeated) ? `{ ${f.selection.slice(repeated.length)}` : f.selection;
  return (
    <article class={`finding ${f.until ? 'over' : f.severity ?? ''}`}>
      <div class="finding-words">
        <h2>
          <span class="swatch" style={{ background: serviceColor(service.name) }} />
          <a href={rangeHref('/service', serviceParams(service, 'name'))}>
            <bdi>{f.title}</bdi> {f.until ? `from ${clockTime(f.since)} to ${clockTime(f.until)}` : `since ${clockTime(f.since)}`}
          </a>
        </h2>
        <p>
          {measure}{f.origin === 'wait' && slow && ' at the caller'}{f.operation && <> of <b><bdi>{f.operation === otherOperations ? 'rare operations' : f.operation}</bdi></b></>}{f.dependency && <> {f.origin === 'wait' ? `from ${f.service} to` : 'in'} <b><bdi>{f.dependency}</bdi></b></>}:{' '}
          {f.kind === 'lag' ? formatFigure(f.measure, f.now) : changeValues({ ...f, of: f.measure })}.{f.message && <> Most common error: <q><bdi>{f.message}</bdi></q>.</>}
        </p>
        {f.estimatedFrom ? <p><Estimated from={f.estimatedFrom} /></p> : null}
        {word && <Causes finding={f} word={word} pending={pending} />}
        {f.details?.length ? <p><bdi>{f.details.join(' ')}</bdi></p> : null}
        {f.suffering?.length ? <p class="quiet">Affected callers: <bdi>{f.suffering.slice(0, 4).join(', ')}</bdi>{f.suffering.length > 4 && ` and ${f.suffering.length - 4} more`}.</p> : null}
      </div>
      <TimeChart bare label={`${measure} over time`} height={104} start={f.series.start} step={f.series.step} marks={marks} top={slow ? 2 * f.now : undefined}
        lines={[{ name: measure, values: f.series.values, color: tone, filled: true }]} format={(v) => formatFigure(f.measure, v)} />
      <div class="next-steps">
        {word ? <a href={rangeHref('/explore', { q: f.query, diff }, around)}>{slow ? 'What is different?' : 'What do they have in common?'}</a>
          : <a href={rangeHref('/explore', { q: f.query }, around)}>Explore the calls</a>}
        {f.kind === 'errors' && <a href={rangeHref('/errors', serviceParams({ name: f.service, serviceNamespace: f.serviceNamespace }))}>View errors</a>}
        {f.example && <a href={href('/trace/' + f.example.traceId, { span: f.example.spanId })}>{slow || f.kind === 'errors' ? `A ${word} trace` : 'An example trace'}</a>}
        {!f.example && f.normal && <a href={href('/trace/' + f.normal.traceId, { span: f.normal.spanId })}>A trace from before</a>}
        {f.example && <a href={href('/compare', { a: f.example.traceId, span: f.example.spanId, ...(f.normal && { b: f.normal.traceId, bSpan: f.normal.spanId }) })}>Compare with a normal trace</a>}
        <a href={rangeHref('/map', { service: serviceLabel(service) })}>Map</a>
        {f.kind !== 'status' && f.kind !== 'lag' && f.kind !== 'calls' && (
          <a href={alertHref({ of: 'service', service: { name: f.service, serviceNamespace: f.serviceNamespace }, operation: f.operation === otherOperations ? undefined : f.operation || undefined }, f.measure)}>Create alert</a>
        )}
      </div>
    </article>
  );
}
