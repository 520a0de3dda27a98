import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import { ending, type OTLPKeyValue } from '../../../model/otlp';
import { href } from '../../../state/router';
import { CopyButton } from '../../../components/copy-button';
import { Icon } from '../../../components/icon';
import { IconButton } from '../../../components/icon-button';
import { ServiceName } from '../../../components/service-name';
import type { Clock } from '../../../model/clocks';
import { patternLinks, type LinkPattern } from '../../../model/link-patterns';
import { formatDuration, formatExact, formatShare, formatTimeExact, groupDigits, plural } from '../../../model/format';
import { otherOutcome, outcomeWords } from '../../../model/outcomes';
import { failureOf, isRecord, recordsOfSpan, searchedText } from '../../../model/records';
import { durationOf, kindOf, nameOf, serviceOf } from '../../../model/trace';
import { namespaces } from '../../../state/login';
import { isHidden, namespaceWords } from '../../../model/hidden';
import type { Analysis } from '../analysis';
import { shiftWords } from '../clock-note';
import { RecordList } from '../logs/record-list';
import { OutsideLinks } from '../outside-links';
import type { Source } from '../source';
import { Attributes, SpanContext } from './attributes';
import { SpanDoors } from './doors';
import { Events } from './events';
import { filtered, filteredWithin, fits } from './filter';
import { Links } from './links';
import { Section } from './section';

interface Props {
  source: Source;
  analysis: Analysis;
  span: number;
  width: number;
  patterns: LinkPattern[];
  /** The span's clock, if its skew is being corrected. */
  clock: Clock | undefined;
  filter: string;
  onFilter: (filter: string) => void;
  onSpan: (i: number) => void;
  onClose: () => void;
}

/** A span with more attributes than this has a filter for them. */
const filterAbove = 12;

/** A longer name may not fit into the two lines of the heading. */
const longName = 60;

/** The details panel of one span. */
export function DetailPanel({ source, analysis, span: i, width, patterns, clock, filter, onFilter, onSpan, onClose }: Props) {
  const { t, self, path, warnings } = analysis;
  const s = t.spans[i];
  const resource = t.resources[t.resource[i]];
  const scope = t.scopes[t.scope[i]];
  const kind = kindOf(t, i);
  const parent = t.parent[i];
  const duration = durationOf(t, i);
  const start = t.start + BigInt(Math.round(t.begin[i]));
  const at = Number((start - BigInt(clock?.shift ?? 0)) / 1_000_000n);
  const hidden = !source.file && isHidden(namespaces, resource.attributes);
  const links = (near: OTLPKeyValue[]) => patternLinks(patterns, t, i, near, clock?.shift);
  const attributes = [s, resource, scope, ...(s.events ?? []), ...(s.links ?? [])].reduce((n, x) => n + (x.attributes?.length ?? 0), 0);
  const [ofSpan, ofResource, ofScope] = [s, resource, scope].map((x) => filtered(x.attributes, filter));
  const ownEvents = s.events?.filter((e) => !isRecord(e));
  const events = filteredWithin(ownEvents, filter);
  const allRecords = useMemo(() => recordsOfSpan(t, i), [t, i]);
  const records = filter.trim() ? allRecords.filter((r) => fits(searchedText(t, r), filter)) : allRecords;
  const failure = useMemo(() => failureOf(t, i), [t, i]) || s[ending]?.code;
  const other = otherOutcome(s[ending]?.outcome);
  const spanLinks = filteredWithin(s.links, filter);
  return (
    <aside class="detail" style={{ width: `${width}px` }} aria-label="Span details">
      <header class="detail-head">
        <div>
          <ServiceName name={serviceOf(t, i)} />
          <h2 class="clamped" title={nameOf(t, i)}><bdi>{nameOf(t, i)}</bdi></h2>
          {!source.file && (
            <SpanDoors trace={source.id} span={s.spanId} service={serviceOf(t, i)} name={nameOf(t, i)} at={at}>
              <a href={href('/compare', { a: source.id, span: s.spanId })}>Compare with a typical span</a>
            </SpanDoors>
          )}
          <p class="outside-links"><OutsideLinks links={links([])} /></p>
        </div>
        <IconButton icon="close" label="Close the details" onClick={onClose} />
      </header>
      <div class="detail-body" tabIndex={0} role="group" aria-label="Details">
        {t.error[i] === 1 && (
          <p class="callout error"><Icon name="error" /><span><strong>Error</strong>{failure && `: ${failure}`}{s[ending]?.cause && <><br />Caused by {s[ending].cause}</>}</span></p>
        )}
        {other && (
          <p class="callout"><Icon name="info" /><span><strong>{outcomeWords[other].title}</strong>{failure && `: ${failure}`}. {outcomeWords[other].meaning}.</span></p>
        )}
        {(warnings.bySpan.get(i) ?? []).map((w) => (
          <p key={w.text} class={`callout ${w.tone}`}><Icon name={w.tone === 'warning' ? 'warning' : 'info'} /><span>{w.text}</span></p>
        ))}
        {clock && <p class="callout"><Icon name="info" /><span>It is shown {shiftWords(clock)} than its clock said.</span></p>}
        {hidden && (
          <p class="callout">
            <Icon name="info" />
            <span><strong>Attributes, events and links are hidden from you.</strong> You have access only to {namespaceWords(namespaces ?? [])}.</span>
          </p>
        )}
        <dl class="detail-facts">
          <Fact name="Duration" title={formatExact(duration)}><strong>{formatDuration(duration)}</strong></Fact>
          <Fact name="Self time" title={formatExact(self[i])}>{formatDuration(self[i])}<Share of={self[i]} in={duration} /></Fact>
          <Fact name="On critical path" title={formatExact(path.time[i])}>{formatDuration(path.time[i])}<Share of={path.time[i]} in={t.duration} what="of the trace" /></Fact>
          <Fact name="Starts at" title={formatTimeExact(start)}>+{formatDuration(t.begin[i])}</Fact>
          <Fact name="Kind">{kind || 'unspecified'}</Fact>
          <Fact name="Status">{['unset', 'ok', 'error'][s.status?.code ?? 0] ?? String(s.status?.code)}</Fact>
          {s[ending] && <Fact name="Outcome">{s[ending].outcome}{s[ending].code && `, ${s[ending].code}`}</Fact>}
          <Fact name="Parent">
            {parent >= 0
              ? <button type="button" class="text-link" title={`${serviceOf(t, parent)}: ${nameOf(t, parent)}`} onClick={() => onSpan(parent)}>{nameOf(t, parent)}</button>
              : s.parentSpanId ? 'missing' : 'none (root span)'}
          </Fact>
          <Fact name="Descendants">{t.size[i] > 1 ? `${plural(t.children[i], 'child', 'children')}, ${groupDigits(t.size[i] - 1)} in total` : 'none'}</Fact>
          <Fact name="Span ID" wide><code>{s.spanId}</code><CopyButton text={s.spanId} what="span ID" /></Fact>
          {s.traceState && <Fact name="Trace state" wide><code>{s.traceState}</code></Fact>}
        </dl>
        {nameOf(t, i).length > longName && (
          <details class="detail-name">
            <summary>Whole name</summary>
            <div class="lines-to-copy"><pre dir="auto">{nameOf(t, i)}</pre><CopyButton text={nameOf(t, i)} what="the name" /></div>
          </details>
        )}
        {(attributes > filterAbove || filter) && (
          <div class="find detail-filter">
            <Icon name="filter" />
            <input type="search" value={filter} placeholder={`Filter ${plural(attributes, 'attribute')}`} aria-label="Filter attributes"
              spellcheck={false} autocomplete="off" onInput={(e) => onFilter(e.currentTarget.value)} />
          </div>
        )}
        <SpanContext.Provider value={{ at, links }}>
          {!hidden && (
            <>
              <Section title="Attributes" count={ofSpan.length} of={s.attributes?.length}>
                <Attributes list={ofSpan} scope="span" />
              </Section>
              <Section title="Events" count={events.length} of={ownEvents?.length}>
                <Events list={events} traceStart={t.start} spanStart={start} />
              </Section>
              <Section title="Links" count={spanLinks.length} of={s.links?.length}>
                <Links list={spanLinks} source={source} trace={t} onSpan={onSpan} />
              </Section>
            </>
          )}
          {allRecords.length > 0 && (
            <Section title="Logs" count={records.length} of={allRecords.length}>
              <RecordList t={t} list={records} since={start} />
            </Section>
          )}
          <Section title="Resource" count={ofResource.length} of={resource.attributes.length}>
            <Attributes list={ofResource} scope="resource" />
            {resource.schemaUrl && <p class="schema">Schema {resource.schemaUrl}</p>}
          </Section>
          {(scope.name || scope.attributes.length > 0) && (
            <Section title="Scope" note={[scope.name, scope.version].filter(Boolean).join(' ')} count={ofScope.length} of={scope.attributes.length}>
              <Attributes list={ofScope} scope="instrumentation" />
              {scope.schemaUrl && <p class="schema">Schema {scope.schemaUrl}</p>}
            </Section>
          )}
        </SpanContext.Provider>
      </div>
    </aside>
  );
}

function Fact({ name, title, wide, children }: { name: string; title?: string; wide?: boolean; children: ComponentChildren }) {
  return (
    <div class={wide ? 'wide' : ''}>
      <dt>{name}</dt>
      <dd title={title}>{children}</dd>
    </div>
  );
}

function Share({ of, in: whole, what }: { of: number; in: number; what?: string }) {
  if (!(whole > 0)) return null;
  return <span class="of"> {formatShare(of / whole)}{what ? ' ' + what : ''}</span>;
}
