import type { VNode } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import type { ErrorShare } from '../../api/errors';
import { useDeployments } from '../../api/versions';
import { rangeHref, type ShownRange } from '../../state/range';
import { href } from '../../state/router';
import { alertHref } from '../../components/alert-link';
import { CopyButton } from '../../components/copy-button';
import { CountedTime } from '../../components/counted-time';
import { subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { ServiceName } from '../../components/service-name';
import { TimeChart } from '../../components/time-chart';
import { pause, useGradual } from '../../components/use-gradual';
import { useTitle } from '../../components/use-title';
import { UnlessHidden } from '../../components/hidden';
import type { ErrorGroup, ErrorGroups } from '../../model/answers';
import { foldEchoes, originsOf } from '../../model/error-echoes';
import { causeOf, countedPoints, gap, hasStopped, historyOf, peersOf, placeOf, titleOf } from '../../model/error-groups';
import { clockTime } from '../../model/figures';
import { formatDuration, groupDigits, plural } from '../../model/format';
import { serviceSubject } from '../../model/subject';
import { fixedRange } from '../../model/time-range';
import { Gapped, GroupCount, GroupLink, GroupMessage, PartCount, StateBadge, useHeading, type Apart } from './parts';

/** Shows one error group: its chart, versions, operations and an example. */
export function GroupView({ group: g, apart, all, range }: { group: ErrorGroup; apart?: Apart; all: ErrorGroups; range: ShownRange }) {
  useTitle(titleOf(g));
  const Heading = useHeading();
  const head = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    if (document.activeElement === document.body) head.current?.focus(); // the link that led here is gone
  }, []);
  const marks = useDeployments(range).filter((m) => g.services.some((s) => s.service === m.service));
  const details = useGradual(useMemo(() => [pause(), <Details key="details" group={g} all={all} />], [g, range]), 1);
  // The counted time is rounded outwards, and a search must find the errors at its ends too.
  const searched = g.first < range.from || g.last >= range.to ? fixedRange(all.start, all.end) : range;
  return (
    <>
      <div class="error-head">
        <div>
          <Heading ref={head} tabIndex={-1}><StateBadge group={g} all={all} /> <Gapped text={titleOf(g)} /></Heading>
          <p class="error-message"><GroupMessage group={g} /></p>
          {causeOf(g) && <p class="error-message"><Gapped text={causeOf(g)} /></p>}
          {g.place && <p class="quiet"><code><Gapped text={placeOf(g)} /></code></p>}
          {apart && <p class="quiet">{apart === 'probes' ? 'Failed probes, which are not requests.' : 'Logged in successful requests.'}</p>}
        </div>
        <div class="error-actions">
          {apart !== 'handled' && <a class="button primary" href={rangeHref('/explore', { q: peersOf(g, all.sidecars), diff: g.query }, searched)}>Compare attributes</a>}
          <a class="button" href={href(`/trace/${g.example.trace}`, { span: g.example.span, ...(g.logged && { view: 'logs' }) })}>Example trace</a>
          <a class="button" href={rangeHref('/explore', { q: g.query }, searched)}>Open in Explore</a>
        </div>
      </div>
      <section class="panel error-chart">
        <div class="panel-head"><h2><GroupCount n={g.count} group={g} all={all}>{plural(g.count, 'span')}</GroupCount></h2><CountedTime of={{ start: all.countedFrom ?? all.start, end: all.end }} /><Estimated from={g.storedCount} /><p class="quiet">{historyOf(g, all)} The latest was at {clockTime(g.last)}.</p></div>
        <TimeChart label={`Spans in each ${formatDuration(all.step * 1e9)}, over time`} start={all.start} step={all.step * 1000} marks={marks} format={(n) => (Number.isInteger(n) ? groupDigits(n) : '')}
          lines={[{ name: 'spans', values: countedPoints(g, all), color: hasStopped(g, all) ? 'var(--ink-2)' : 'var(--error)', filled: true }]} alert={g.logged ? undefined : alertHref({ of: 'spans', q: g.query, name: titleOf(g) }, 'count')} />
      </section>
      {details}
    </>
  );
}

function Details({ group: g, all }: { group: ErrorGroup; all: ErrorGroups }) {
  const origins = originsOf(g, all.groups);
  const echoes = foldEchoes(all.groups).find((f) => f.group === g)?.echoes ?? [];
  return (
    <div class="error-columns">
      <div>
        <Example group={g} />
        <details class="panel error-query">
          <summary>TraceQL</summary>
          <CopyButton text={g.query} what="the query" />
          <pre class="error-text">{g.query}</pre>
          {g.logged && <p class="error-text quiet">TraceQL does not see log records, so this also finds other spans of the same operations.</p>}
        </details>
      </div>
      <div>
        <Related title="Where it arose" rows={origins.map((o) => [
          o.listed ? <GroupLink group={o.listed} all={all} /> : <a href={rangeHref('/errors', { group: o.group, ...(o.refused && { outcome: 'refused' }) })}>Open the {o.refused ? 'refusal' : 'error'} in <bdi>{o.service}</bdi></a>, <PartCount count={o.count} of={g} all={all} />,
        ])} />
        <Related title="Propagated errors" rows={echoes.map((e) => [<GroupLink group={e.group} all={all} />, <PartCount count={e.count} of={e.group} all={all} />])} />
        <Shares title="Versions" shares={g.versions} of={g} all={all} rest="in other versions or without one" by="version" />
        <Shares title="Operations" shares={g.operations} of={g} all={all} rest="in other operations" by="operation" />
      </div>
    </div>
  );
}

/** Lists other groups, each with a number of spans. */
function Related({ title, rows }: { title: string; rows: [link: VNode, count: VNode][] }) {
  if (rows.length === 0) return null;
  return (
    <section class="panel" aria-label={title}>
      <div class="panel-head"><h2>{title}</h2></div>
      <table class="figures error-shares">
        <thead><tr><th scope="col">Error</th><th scope="col" class="number">Spans</th></tr></thead>
        <tbody>{rows.map(([link, count], i) => <tr key={i}><th scope="row">{link}</th><td class="number">{count}</td></tr>)}</tbody>
      </table>
    </section>
  );
}

/** Reports whether a stack trace line is the group's code location. */
function isPlace(line: string, { place }: ErrorGroup): boolean {
  const name = place?.function || place?.file;
  return name !== undefined && name.split(gap).every((part) => line.includes(part));
}

function Example({ group: g }: { group: ErrorGroup }) {
  const { message, stack } = g.example;
  const lines = stack?.trimEnd().split(/\r?\n/) ?? [];
  const place = stack?.includes('(most recent call last)') ? lines.findLastIndex((l) => isPlace(l, g) && l.includes('File "')) : lines.findIndex((l) => isPlace(l, g));
  return (
    <section class="panel">
      <div class="panel-head"><h2>Latest occurrence</h2>{stack && <CopyButton text={stack} what="the stack trace" />}</div>
      {message && <p class="error-text" dir="auto">{message}</p>}
      {stack ? (
        <pre class="error-text error-stack">
          {place < 0 ? lines.join('\n') : <>{lines.slice(0, place).join('\n')}<mark>{lines[place]}</mark>{lines.slice(place + 1).join('\n')}</>}
        </pre>
      ) : <p class="error-text quiet">{g.exception ? 'The exception has no stack trace.' : <UnlessHidden what="exceptions">The span failed without an exception.</UnlessHidden>}</p>}
    </section>
  );
}

interface SharesProps {
  title: string;
  shares: ErrorShare[];
  of: ErrorGroup;
  all: ErrorGroups;
  /** The label for spans that are in none of the listed rows. */
  rest: string;
  /** What the names of the shares are. */
  by: 'version' | 'operation';
}

function Shares({ title, shares, of, all, rest, by }: SharesProps) {
  // Estimates are rounded one by one, so they may not add up exactly.
  const left = of.count - shares.reduce((n, s) => n + s.count, 0);
  return (
    <section class="panel" aria-label={title}>
      <div class="panel-head"><h2>{title}</h2></div>
      {shares.length > 0 && (
        <table class="figures error-shares">
          <thead><tr><th scope="col">Name</th><th scope="col" class="number">Spans</th><th scope="col" class="number">First</th><th scope="col" class="number">Last</th></tr></thead>
          <tbody>
            {shares.map((s) => (
              <tr key={`${s.service}\n${s.name}`}>
                <th scope="row"><ServiceName name={s.service} /> <a href={subjectHref(serviceSubject({ name: s.service }, by === 'operation' ? s.name ?? '' : undefined))}><bdi>{s.name || '(no name)'}</bdi></a></th>
                <td class="number"><GroupCount n={s.count} group={of} all={all} only={{ service: s.service, [by]: s.name ?? '' }} /></td>
                <td class="quiet error-when">{clockTime(s.first)}</td><td class="quiet error-when">{clockTime(s.last)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {left > (of.storedCount ? shares.length : 0) && <p class="error-text quiet">{plural(left, 'span')} {rest}.</p>}
    </section>
  );
}
