import { useMemo, useState } from 'preact/hooks';
import { getFindings, type Finding } from '../../api/findings';
import type { Review } from '../../api/incidents';
import { hidesIncidents, lacksText, warningsOf } from '../../api/lacks';
import { useCached } from '../../api/use-cached';
import type { Deployment } from '../../api/versions';
import { severalEnvironments } from '../../app/environments';
import type { ShownRange } from '../../app/range';
import { serviceColor } from '../../app/service-colors';
import { useStore } from '../../app/store';
import { inEnvironment } from '../../model/alerts';
import { changeValues, clockRange, clockTime, formatFigure } from '../../model/figures';
import { blamedService, concerns, firstCards, nameInText, withNames, wordsOf } from '../../model/findings';
import type { ServiceID } from '../../model/services';
import { otherOperations } from '../../model/traceql';
import { Answered } from '../answered';
import { Banner, IncompleteBanner } from '../banner';
import { subjectHref } from '../doors';
import { Estimated } from '../estimated';
import { TimeChart } from '../time-chart';
import { Causes } from './causes';
import { AffectedCallers, cardLinks, incidentHref, Links, rangeAround, subjectOf } from './finding-links';
import { ReviewTag } from './incident-line';

interface Props {
  found: ReturnType<typeof useFindings>;
  range: ShownRange;
  marks: readonly Deployment[];
  /** Shows only findings that this service causes or is affected by. */
  service?: ServiceID;
  operation?: string;
}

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
  const value = best.state === 'loaded' ? best.answer.value : null;
  // What is marked as no problem stays on the time line only.
  const list = useMemo(() => value?.findings.filter((f) => value.reviews?.[f.incidentId ?? '']?.status !== 'dismissed') ?? [], [value]);
  return { best, whole, value, list };
}

/** Says what the findings lack. It renders nothing if they are complete, or have not been loaded. */
export function FindingsWarnings({ of }: { of: Props['found']['best'] }) {
  if (of.state !== 'loaded') return null;
  // The header has the first two kinds. The user can do nothing about fixed limits, and the time line has the further findings.
  const warnings = warningsOf(of.answer.value, ['unread', 'estimated', 'coarse', 'more_findings']);
  const heading = warnings.some(hidesIncidents) ? 'Incidents may be missing:' : 'Details of incidents are missing:';
  return (
    <>
      <IncompleteBanner of={of.answer.incomplete} onRetry={of.again} />
      {warnings.length > 0 && <Banner onRetry={of.again}><strong>{heading}</strong> <bdi>{lacksText(warnings)}</bdi>.</Banner>}
    </>
  );
}

/** Lists the findings. Without any, it renders only their warnings. */
export function Findings({ found, range, marks, service, operation }: Props) {
  const [all, setAll] = useState(false);
  const { best, whole } = found;
  if (best.state === 'loading') return null;
  if (best.state === 'failed') return <Answered of={best} what="incidents">{() => null}</Answered>;
  const list = found.list.filter((f) => service === undefined || concerns(f, service, operation));
  const pending = whole.state === 'loading' ? 'Looking for what is different about these calls…' : whole.state === 'failed' ? `Could not find what is different about these calls. ${whole.error.message}` : '';
  const lacks = <FindingsWarnings of={best} />;
  if (list.length === 0) return lacks;
  return (
    <section class="findings" aria-label="Incidents">
      {lacks}
      <div class="finding-cards">
        {(all ? list : list.slice(0, firstCards)).map((f) => <Card key={`${f.incidentId} ${f.since}`} finding={f} review={best.answer.value.reviews?.[f.incidentId ?? '']} marks={marks.filter((m) => m.service === blamedService(f).name)} pending={pending} range={range} />)}
      </div>
      {list.length > firstCards && (
        <button type="button" class="button" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Fewer incidents' : `${list.length - firstCards} more`}</button>
      )}
    </section>
  );
}

function Card({ finding: f, review, marks, pending, range }: { finding: Finding; review?: Review; marks: Deployment[]; pending: string; range: ShownRange }) {
  const service = blamedService(f);
  const { measure, word } = wordsOf(f);
  const slow = word === 'slow';
  const several = useStore(severalEnvironments);
  // A link should not select the only environment.
  const linked = several ? f : { ...f, environment: undefined };
  return (
    <article class={`finding ${f.until ? 'over' : f.severity ?? ''}`}>
      <div class="finding-words">
        <h2>
          {subjectOf(f).of === 'service' && <span class="swatch" style={{ background: serviceColor(service.name) }} />}
          <a href={f.incidentId ? incidentHref(f.incidentId) : subjectHref(subjectOf(f))}>
            {withNames(f)}{several && <bdi>{inEnvironment(f.environment)}</bdi>} {f.until ? `from ${clockRange(f.since, f.until)}` : `since ${clockTime(f.since)}`}
          </a>
        </h2>
        {review && <p><ReviewTag of={review} /></p>}
        <p>
          {measure}{f.origin === 'wait' && slow && ' at the caller'}{f.operation && <> of <b>{f.operation === otherOperations ? 'rare operations' : nameInText(f.operation)}</b></>}{f.dependency && <> {f.origin === 'wait' ? `from ${nameInText(f.service)} to` : 'in'} <b>{nameInText(f.dependency)}</b></>}:{' '}
          {f.kind === 'lag' ? formatFigure(f.measure, f.now) : changeValues({ ...f, of: f.measure })}.{f.message && <> Most common error: <q><bdi>{f.message}</bdi></q>.</>}
        </p>
        {f.statement && !f.details?.some((sentence) => sentence.includes(f.statement!)) && <p class="finding-statement"><code>{f.statement}</code></p>}
        {f.estimatedFrom ? <p><Estimated from={f.estimatedFrom} /></p> : null}
        {word && <Causes finding={f} word={word} pending={pending} />}
        {f.details?.length ? <p>{withNames(f, f.details.join(' '))}</p> : null}
        {f.suffering?.length ? <p class="quiet">Affected callers: <AffectedCallers of={linked} range={rangeAround(f, range.to)} most={4} />.</p> : null}
      </div>
      <FindingChart finding={f} marks={marks} />
      <Links list={cardLinks(linked, range.to)} />
    </article>
  );
}

/** The measure of a finding over time. The large form shades the finding's time, and has no time range to set. */
export function FindingChart({ finding: f, marks, large }: { finding: Finding; marks: Deployment[]; large?: boolean }) {
  const { measure } = wordsOf(f);
  const { start, step, values } = f.series;
  const tone = f.until || f.severity === 'minor' ? 'var(--warn)' : 'var(--error)';
  const isDuring = (at: number): boolean => at + step > f.since && at < (f.until ?? Infinity);
  return (
    <TimeChart bare label={`${measure} over time`} height={large ? 180 : 104} start={start} step={step} marks={marks} still={large}
      shaded={large ? values.map((_, i) => isDuring(start + i * step)) : undefined}
      lines={[{ name: measure, values, color: tone, filled: true }]} format={(v) => formatFigure(f.measure, v)} />
  );
}
