import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Transcript } from '../../api/llm';
import { href } from '../../state/router';
import { CopyButton } from '../../components/copy-button';
import { Icon } from '../../components/icon';
import { RequestOutcome } from '../../components/request-outcome';
import { ServiceName } from '../../components/service-name';
import { UsageFacts } from '../../components/usage-facts';
import type { Clock } from '../../model/clocks';
import { formatAgo, formatDuration, formatTime, formatTimeExact, groupDigits, plural } from '../../model/format';
import { patternLinks, type LinkPattern } from '../../model/link-patterns';
import { headingOf, mainRoot, nameOf, requestBelowRoot, serviceOf } from '../../model/trace';
import { countWarned } from '../../model/warnings';
import type { Analysis } from './analysis';
import { ArchiveButton } from './archive-button';
import { ClockHint, ClockNote } from './clock-note';
import { OutsideLinks } from './outside-links';
import type { Source } from './source';

interface Props {
  source: Source;
  analysis: Analysis;
  /** Set if the trace has spans of language models. */
  models?: Transcript;
  patterns: LinkPattern[];
  /** The skewed clocks, and whether the skew is being corrected. */
  clocks: Clock[];
  aligned: boolean;
  onAlign: (on: boolean) => void;
  onErrors: () => void;
  onWarnings: () => void;
}

/** The trace's title and summary. */
export function TraceHeader({ source: { id, file }, analysis, models, patterns, clocks, aligned, onAlign, onErrors, onWarnings }: Props) {
  const { t, warnings } = analysis;
  const warned = countWarned(warnings);
  const root = mainRoot(t);
  const { service, operation } = headingOf(t);
  const below = requestBelowRoot(t);
  const apart = clocks.reduce((most, c) => Math.max(most, Math.abs(c.shift)), 0);
  return (
    <header class="trace-head">
      <div class="trace-title">
        <h1>
          <ServiceName name={service} />
          <bdi class="trace-name" title={operation}>{operation}</bdi>
        </h1>
        <div class="trace-links">
          <span class="trace-id">
            <code>{id}</code>
            <CopyButton text={id} what="trace ID" />
          </span>
          {file ? <a href={href('/upload')}>From a file, not stored</a> : <a href={href('/compare', { a: id })}>Compare with a typical trace</a>}
          {!file && <ArchiveButton id={id} />}
          {clocks.length > 0 && <button type="button" class="text-link" onClick={() => onAlign(!aligned)}>{aligned ? 'Show times as sent' : 'Align clocks'}</button>}
          <OutsideLinks links={patternLinks(patterns, t, -1)} />
        </div>
      </div>
      <dl class="facts">
        {below && <Fact name="Outcome"><RequestOutcome of={{ ...below, status: below.status ?? (below.outcome === 'ok' ? 'OK' : '') }} /></Fact>}
        <Fact name="Duration"><strong>{formatDuration(t.duration)}</strong></Fact>
        <Fact name="Start"><time title={formatTimeExact(t.start)}>{formatTime(t.start)}</time> <span class="ago">{formatAgo(t.start)}</span></Fact>
        {below && <Fact name="Root"><bdi>{serviceOf(t, root)}</bdi>: <bdi>{nameOf(t, root)}</bdi></Fact>}
        <Fact name="Spans">{groupDigits(t.count)}</Fact>
        <Fact name="Services">{groupDigits(t.services.length)}</Fact>
        <Fact name="Depth">{groupDigits(t.levels)}</Fact>
        <Fact name="Errors">
          {t.errors > 0
            ? <button type="button" class="fact-link error" title="Find the spans with errors" onClick={onErrors}><Icon name="error" />{groupDigits(t.errors)}</button>
            : '0'}
        </Fact>
        {(warned > 0 || warnings.trace.length > 0) && (
          <Fact name="Warnings">
            <button type="button" class="fact-link warn" title="Show the warnings" onClick={onWarnings}><Icon name="warning" />{groupDigits(warned + warnings.trace.length)}</button>
          </Fact>
        )}
        {models && <UsageFacts usage={models.total} currency={models.currency} />}
      </dl>
      {aligned ? <ClockNote clocks={clocks} root={serviceOf(t, 0)} /> : apart > t.duration / 2 && <ClockHint apart={apart} />}
    </header>
  );
}

function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

/** At first this many spans with warnings are listed. */
const listed = 8;

/** Lists the trace's warnings. Each line links to its span. */
export function WarningList({ analysis, onSpan }: { analysis: Analysis; onSpan: (i: number) => void }) {
  const { t, warnings } = analysis;
  const [all, setAll] = useState(false);
  const spans = [...warnings.bySpan].filter(([, list]) => list.some((w) => w.tone === 'warning')).sort(([a], [b]) => a - b);
  const shown = all ? spans : spans.slice(0, listed);
  return (
    <section class="warning-list" aria-label="Warnings">
      <ul>
        {warnings.trace.map((w) => <li key={w.text}><Icon name="warning" /><span>{w.text}</span></li>)}
        {shown.map(([i, list]) => (
          <li key={i}>
            <Icon name="warning" />
            <span>
              <button type="button" class="text-link" onClick={() => onSpan(i)}><bdi>{serviceOf(t, i)}</bdi>: <bdi>{nameOf(t, i)}</bdi></button>{' '}
              {list.filter((w) => w.tone === 'warning').map((w) => w.text).join(' ')}
            </span>
          </li>
        ))}
      </ul>
      {shown.length < spans.length && (
        <button type="button" class="text-link" onClick={() => setAll(true)}>{plural(spans.length - shown.length, 'more span')} with warnings</button>
      )}
    </section>
  );
}
