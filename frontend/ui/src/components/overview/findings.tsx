import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { hidesIncidents, isTimeout, warningsOf } from '../../api/lacks';
import { useCached } from '../../api/use-cached';
import { getDeployments, type Deployment } from '../../api/versions';
import { severalEnvironments } from '../../state/environments';
import { rangeHref, type ShownRange } from '../../state/range';
import { serviceColor } from '../service-colors';
import { useStore } from '../../state/store';
import { inEnvironment } from '../../model/alerts';
import type { Episode, Finding } from '../../model/answers';
import { clockRange, clockTime, formatFigure } from '../../model/figures';
import { blamedService, failedRequests, firstOf, incidentTone, isOfAllServices, seriesName, withNames, wordsOf } from '../../model/findings';
import { incidentOf } from '../../model/health';
import { Answered } from '../answered';
import { Banner, IncompleteBanner } from '../banner';
import { subjectHref } from '../doors';
import { LacksBanner } from '../lacks-banner';
import { TimeChart } from '../time-chart';
import { Cause, Lines, Severity } from './finding-lines';
import { cardLinks, cardRange, environmentOf, incidentHref, Links, onCard, subjectOf } from './finding-links';
import { FindingBadge } from './finding-verdict';
import { Firing } from './firing';
import { Muted } from './muted';
import { HiddenNote } from './hidden-note';
import { ReviewTag } from './review-tag';
import { isCalm, type Found } from './use-health';

interface Props {
  found: Found;
  range: ShownRange;
  /** The incidents and the alerts to show. The default is all. */
  list?: Finding[];
  alerts?: Episode[];
  /** The deployments for the charts of cards. Without them, an open incident is one line, as an ended one always is. */
  marks?: readonly Deployment[];
  /** Set while the page finds out which incidents are its own. */
  isSorting?: boolean;
  /** Set for the page that says so if nothing is wrong. */
  givesAllClear?: boolean;
}

/** Stands in for open incidents until it is known that there are none. */
function Progress({ found, isSorting, givesAllClear }: Pick<Props, 'found' | 'isSorting' | 'givesAllClear'>) {
  const answers = [found.best, found.whole, found.ruled];
  if (answers.some((got) => got.outdated)) return <p class="findings-progress bad">Incidents and alerts could not be refreshed, so new ones may be missing.</p>;
  // Elsewhere, each refresh would move the page.
  if (isSorting || answers.some((got) => got.state === 'loading' || (givesAllClear && got.stale))) {
    return <p class="findings-progress" aria-busy="true"><span class="spinner" />Looking for incidents…</p>;
  }
  return givesAllClear && isCalm(found) ? <p class="findings-progress quiet">No incident is open, and no alert fires.</p> : null;
}

/** Says what the findings lack. It renders nothing if they are complete, or have not been loaded. */
function FindingsWarnings({ of }: { of: Found['best'] }) {
  if (of.state === 'failed') return <Answered of={of} what="incidents">{() => null}</Answered>;
  if (of.state !== 'loaded') return null;
  // The header has the first two kinds. The user can do nothing about fixed limits, and the Incidents page has the further ones.
  const warnings = warningsOf(of.answer.value, ['unread', 'estimated', 'coarse', 'more_findings']);
  const heading = warnings.some(hidesIncidents) ? 'Incidents may be missing' : 'Details of incidents are missing';
  if (of.answer.incomplete?.timeout && warnings.some(isTimeout)) return <LacksBanner what="Incidents may be missing" lacks={warnings} onRetry={of.again} />;
  return (
    <>
      <IncompleteBanner of={of.answer.incomplete} onRetry={of.again} />
      <LacksBanner what={heading} lacks={warnings} onRetry={of.again} />
    </>
  );
}

/** Lists incidents, each with its alerts, below the other alerts. Without any, it renders only what is not known. */
export function Findings({ found, range, list = found.list, alerts = found.alerts, marks, isSorting, givesAllClear }: Props) {
  const [all, setAll] = useState(false);
  const { best, whole, ruled, known } = found;
  const first = firstOf(list);
  const shown = all ? list : first;
  const open = shown.filter((f) => !f.until);
  const ended = shown.filter((f) => f.until).sort((a, b) => b.since - a.since);
  const alertsOf = (f: Finding): Episode[] => known.firing.filter((a) => incidentOf(a, known.open) === f);
  const attached = shown.flatMap(alertsOf);
  const alone = alerts.filter((a) => !attached.includes(a));
  const pending = whole.state === 'loading' ? 'Reading its traces…' : '';
  const tagsOf = (f: Finding) => (
    <>
      {known.preliminary && (!f.until || f.causeUnread) && <span class="review-tag">Preliminary: traces may show another cause</span>}
      <FindingBadge of={f} />{' '}
      <ReviewTag of={found.value?.reviews?.[f.incidentId ?? '']} />
      {!f.until && <Muted by={f.mutes} />}
    </>
  );
  const keyOf = (f: Finding): string => `${f.incidentId} ${f.since}`;
  const lineOf = (f: Finding) => <Line key={keyOf(f)} finding={f} alerts={alertsOf(f)} tags={tagsOf(f)} />;
  const lacks = (
    <>
      <FindingsWarnings of={best} />
      {whole.state === 'failed' && best !== whole && <Banner onRetry={whole.again}><strong>Incidents are preliminary: their traces could not be read.</strong> {whole.error.message}</Banner>}
    </>
  );
  return (
    <>
      {ruled.state === 'failed' && <p class="quiet">Firing alerts cannot be shown. {ruled.error.message}</p>}
      {alone.length > 0 && <section class="panel alarming" aria-label="Firing alerts"><Firing list={alone} omitted={found.omitted} /></section>}
      {open.length === 0 && <Progress found={found} isSorting={isSorting} givesAllClear={givesAllClear} />}
      {list.length === 0 ? lacks : (
        <section class="findings" aria-label="Incidents">
          {lacks}
          {!range.lookback && range.to < Number(range.version) && list.some((f) => !f.until) && (
            <p class="quiet as-of">As of {clockTime(range.to)}, the end of this time range. <a href={rangeHref('/incidents')}>See what has ended since</a></p>
          )}
          {open.length > 0 && (
            <div class={marks ? 'finding-cards' : 'panel alarming'}>
              {open.map((f) => (marks
                ? <Card key={keyOf(f)} finding={f} alerts={alertsOf(f)} tags={tagsOf(f)} marks={marks.filter((m) => m.service === blamedService(f).name)} pending={pending} range={range} />
                : lineOf(f)))}
            </div>
          )}
          {ended.length > 0 && <div class="panel ended-incidents">{ended.map(lineOf)}</div>}
          {list.length > first.length && (
            <button type="button" class="button" aria-expanded={all} onClick={() => setAll(!all)}>{all ? 'Fewer incidents' : `${list.length - first.length} more`}</button>
          )}
          {all && <a class="button" href={rangeHref('/incidents')}>All incidents</a>}
        </section>
      )}
      <HiddenNote {...found.hidden} />
    </>
  );
}

export function IncidentLink({ of: f }: { of: Finding }) {
  const several = useStore(severalEnvironments);
  return (
    <a href={f.incidentId ? incidentHref(f.incidentId) : subjectHref(subjectOf(f))}>
      <span>{withNames(f)}{several && <bdi>{inEnvironment(f.environment)}</bdi>}</span>{' '}
      <span>{f.until ? `from ${clockRange(f.since, f.until)}` : `since ${clockTime(f.since)}`}</span>
    </a>
  );
}

interface ItemProps {
  finding: Finding;
  alerts: Episode[];
  tags: ComponentChildren;
}

function Line({ finding: f, alerts, tags }: ItemProps) {
  const failed = failedRequests(f);
  return (
    <article>
      <p class="finding-line">
        <Severity of={f} /> <IncidentLink of={f} /> {tags} {failed && <span class="quiet">· {failed} failed {failed === '1' ? 'request' : 'requests'}</span>}
      </p>
      <Cause of={f} />
      <Firing list={alerts} />
    </article>
  );
}

/** Loads the deployments of the blamed service that are within an incident's chart, but before the page's time range. */
function useEarlierMarks(f: Finding, range: ShownRange): Deployment[] {
  const from = Math.max(f.series.start, f.since - 15 * 60e3);
  const got = useCached(`deployments since ${from} ${range.name} ${f.environment}`, range.version, async (signal) =>
    (from < range.from ? getDeployments({ from, to: range.to }, signal, environmentOf(f)) : { value: null, incomplete: null }));
  const all = got.state === 'loaded' ? got.answer.value?.deployments ?? [] : [];
  return all.filter((m) => m.service === blamedService(f).name && m.at < range.from);
}

function Card({ finding: f, alerts, tags, marks, pending, range }: ItemProps & { marks: Deployment[]; pending: string; range: ShownRange }) {
  const service = blamedService(f);
  const earlier = useEarlierMarks(f, range).filter((m) => !marks.some((other) => other.at === m.at));
  const several = useStore(severalEnvironments);
  // A new alert should not name the only environment.
  const linked = several ? f : { ...f, environment: undefined };
  return (
    <article class={`finding ${incidentTone(f)}`}>
      <div class="finding-words">
        <h2>
          {service.name && !isOfAllServices(f) && subjectOf(f).of === 'service' && <span class="swatch" style={{ background: serviceColor(service.name) }} />}
          <IncidentLink of={f} />
        </h2>
        <p class="finding-tags"><Severity of={f} />{tags}</p>
        <Lines of={onCard(f)} range={cardRange(f, range)} pending={pending} />
        <Firing list={alerts} />
      </div>
      <FindingChart finding={f} marks={[...earlier, ...marks]} />
      <Links list={cardLinks(linked, range)} />
    </article>
  );
}

/** The measure of a finding over time. The large form shades the finding's time, and has no time range to set. */
export function FindingChart({ finding: f, marks, large }: { finding: Finding; marks: Deployment[]; large?: boolean }) {
  const { measure } = wordsOf(f);
  const { start, step, values } = f.series;
  const tone = f.until ? 'var(--ink-3)' : f.severity === 'minor' ? 'var(--warn)' : 'var(--error)';
  const isDuring = (at: number): boolean => at + step > f.since && at < (f.until ?? Infinity);
  return (
    <TimeChart bare={!large} label={`${measure} over time`} height={large ? 160 : 104} start={start} step={step} marks={marks} still={large}
      shaded={large ? values.map((_, i) => isDuring(start + i * step)) : undefined} shade={tone}
      lines={[{ name: large ? seriesName(f) : measure, values, color: tone, filled: true }]} format={(v) => formatFigure(f.measure, v, Math.max(f.before, f.now))} />
  );
}
