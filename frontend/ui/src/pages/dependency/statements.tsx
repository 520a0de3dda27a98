import type { ComponentChildren } from 'preact';
import type { NodeKind } from '../../api/graph';
import { getDependency, listedStatements, type Dependency, type Statement, type Timings } from '../../api/statements';
import { useCached } from '../../api/use-cached';
import { namespaces } from '../../state/login';
import type { ShownRange } from '../../state/range';
import { setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { CopyButton } from '../../components/copy-button';
import { Count, ErrorShare, subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { ServiceName } from '../../components/service-name';
import { Sparkline } from '../../components/sparkline';
import { useVisibleRows } from '../../components/use-visible-rows';
import type { CountedSpans } from '../../model/counted';
import { formatCalls, formatCallsBefore, formatNumber, formatPercent, formatSeconds } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import { inService, serviceLabel, serviceParams } from '../../model/services';
import { nodeSubject, serviceSubject } from '../../model/subject';
import { ofOperation, spanset } from '../../model/traceql';
import { readVersus } from '../../model/versus';
import { Examples } from './examples';
import { PerRequest } from './per-request';

const nouns: Partial<Record<NodeKind, string>> = { cache: 'Command', queue: 'Operation', external: 'Request' };

/** A change is shown from this factor on, and highlighted if the statement also has this share of the time. */
const changeFactor = 1.25;
const largeShare = 0.05;

/** How long the filter must stay the same before the server is asked, in milliseconds. */
const typingPause = 300;

const callsOf = (d: Dependency, s: Statement): CountedSpans => ({
  subject: nodeSubject(d.node), only: { statement: s.id, side: d.node.kind === 'queue' ? 'both' : undefined }, what: s.text, about: Boolean(d.oneIn), time: d,
});

/** The statements that return when there is work. */
export function Waits({ of: d }: { of: Dependency }) {
  const list = d.statements.filter((s) => s.wait);
  if (list.length === 0) return null;
  return (
    <section class="panel" aria-label="Waits for work">
      <div class="panel-head"><h2>Waits for work</h2><p class="quiet">Their time is idle time, so the durations on this page leave it out.</p></div>
      <table class="figures waits">
        <thead><tr><th scope="col">{nouns[d.node.kind] ?? 'Statement'}</th><th scope="col" class="number">Calls</th><th scope="col" class="number">Errors</th></tr></thead>
        <tbody>
          {list.map((s) => (
            <tr key={s.id}>
              <th scope="row"><code dir="ltr">{s.text.slice(0, 400)}</code> <bdi class="quiet">{[...new Set(s.endpoints.map((e) => e.service))].join(', ')}</bdi></th>
              <td class="number"><Count n={s.now.calls} of={callsOf(d, s)} /></td>
              <td class="number"><ErrorShare of={s.now} spans={callsOf(d, s)} /></td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** The statements by total time. The URL keeps the filter and the open statement. goesOn says that the dependency is
 * unhealthy now, so that a change may be red. */
export function Statements({ of: d, range, goesOn }: { of: Dependency; range: ShownRange; goesOn: boolean }) {
  const { query } = useLocation();
  const find = query.get('find') ?? '';
  const noun = nouns[d.node.kind] ?? 'Statement';
  const wanted = find.trim().toLowerCase();
  const matches = (s: Statement): boolean => [s.text, ...s.endpoints.map((e) => `${e.service} ${e.operation ?? ''}`)].some((t) => t.toLowerCase().includes(wanted));
  const hasAll = d.statements.length < listedStatements && d.statements.every((s) => !s.omittedEndpoints);
  return (
    <section class="panel" aria-label={`${noun}s`}>
      <div class="panel-head">
        <h2>{noun}s by total time</h2>
        <Estimated from={d.oneIn || d.statements.some((s) => s.now.estimatedFrom) ? d.spans : 0} />
        {readVersus(query) && <p class="quiet">Changes here are from the previous period.</p>}
        {d.oneIn && <p class="quiet">Clew read one in {groupDigits(d.oneIn)} of the ordinary calls. A shorter time range is more exact.</p>}
        <input class="select filter" type="search" aria-label={`Filter ${noun.toLowerCase()}s`} placeholder="Filter" value={find} onInput={(e) => setQuery({ find: e.currentTarget.value })} />
      </div>
      {wanted && !hasAll
        ? <Matching of={d} range={range} wanted={wanted} goesOn={goesOn} noun={noun} />
        : <Table of={{ ...d, statements: d.statements.filter(matches) }} isFiltered={Boolean(wanted)} goesOn={goesOn} noun={noun} />}
    </section>
  );
}

/** Has the server filter the statements, because the page has only some of them. */
function Matching({ of: { node }, range, wanted, goesOn, noun }: { of: Dependency; range: ShownRange; wanted: string; goesOn: boolean; noun: string }) {
  const found = useCached(`statements ${JSON.stringify([range.name, node.kind, node.name, wanted])}`, range.version, async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, typingPause));
    signal.throwIfAborted();
    return getDependency(range, node.name, node.kind, signal, wanted);
  });
  return (
    <Answered of={found} what={`the ${noun.toLowerCase()}s`}>
      {(d) => (d.node ? <Table of={d} isFiltered goesOn={goesOn} noun={noun} /> : <p class="nothing">None in this time range.</p>)}
    </Answered>
  );
}

function Table({ of: d, isFiltered, goesOn, noun }: { of: Dependency; isFiltered: boolean; goesOn: boolean; noun: string }) {
  const open = useLocation().query.get('statement');
  const list = d.statements.filter((s) => !s.wait);
  const [visible, end] = useVisibleRows(list.length);
  const shown = Math.max(visible, list.findIndex((s) => s.id === open) + 1);
  const noMatch = d.oneIn ? 'None of the calls that were read matches the filter.' : 'None matches the filter.';
  return (
    <>
      {list.length === 0 ? <p class="nothing">{isFiltered ? noMatch : 'None in this time range.'}</p> : (
        <table class="figures statements">
          <thead>
            <tr>
              <th scope="col">{noun}</th><th scope="col" class="number of-total">Total time</th><th scope="col" class="number of-change">Change</th>
              <th scope="col" class="of-line"><span class="sr-only">Total time over time</span></th>
              {['Calls', 'Errors', 'Mean', 'p95'].map((h) => <th key={h} scope="col" class="number wide">{h}</th>)}
            </tr>
          </thead>
          <tbody>{list.slice(0, shown).map((s) => <Row key={s.id} of={s} goesOn={goesOn} calls={callsOf(d, s)} isOpen={s.id === open} noun={noun} />)}</tbody>
        </table>
      )}
      <div ref={end} />
      {d.omitted && <p class="dependency-note quiet">Not listed: {groupDigits(d.omitted.statements)} more, with {formatPercent(d.omitted.share)} of the {namespaces ? 'visible' : 'total'} time.</p>}
      {namespaces && <p class="dependency-note quiet">Calls from other namespaces are hidden, so the shares of the total time are not known.</p>}
    </>
  );
}

function Row({ of: s, goesOn, calls, isOpen, noun }: { of: Statement; goesOn: boolean; calls: CountedSpans; isOpen: boolean; noun: string }) {
  const [first] = s.endpoints;
  const others = s.endpoints.length - 1 + (s.omittedEndpoints ?? 0);
  const figure = (text: ComponentChildren) => <td class="number wide">{s.now.calls > 0 ? text : '–'}</td>;
  return (
    <>
      <tr class={isOpen ? 'open' : undefined}>
        <th scope="row">
          <button type="button" aria-expanded={isOpen} onClick={() => setQuery({ statement: isOpen ? '' : s.id })}>
            <code dir="ltr">{s.text.slice(0, 400) || 'without a name'}</code>
          </button>
          {first && (
            <p class="quiet">
              <bdi>{serviceLabel({ name: first.service, serviceNamespace: first.serviceNamespace })}</bdi>
              {first.operation && <> › <bdi>{first.operation}</bdi></>}{others > 0 && ` and ${others} more`}
            </p>
          )}
        </th>
        <td class="number">
          {formatSeconds(s.now.total)} {!namespaces && <span class="quiet share">{formatPercent(s.share)}</span>}
          {!namespaces && <span class="statement-bar"><i style={{ width: `${s.share * 100}%` }} /></span>}
        </td>
        <td class="number"><Change of={s} goesOn={goesOn} /></td>
        <td class="of-line"><Sparkline values={s.line ?? []} /></td>
        {figure(<Count n={s.now.calls} of={calls} />)}
        <td class="number wide"><ErrorShare of={s.now} spans={calls} /></td>
        {figure(formatSeconds(s.now.mean))}
        {figure(formatSeconds(s.now.p95))}
      </tr>
      {isOpen && <tr class="open statement-details"><td colSpan={8}><Details of={s} calls={calls} noun={noun} /></td></tr>}
    </>
  );
}

function Change({ of: { change, share, now, new: isNew }, goesOn }: { of: Statement; goesOn: boolean }) {
  const tone = goesOn && share >= largeShare ? 'bad' : undefined;
  if (isNew) return <span class={tone}>new</span>;
  if (change === undefined) return <span class="quiet">–</span>;
  if (change === 0) return <span class="quiet">{now.calls === 0 ? 'gone' : '–'}</span>;
  if (change >= changeFactor) return <span class={tone}>{formatNumber(change)}×</span>;
  return change <= 1 / changeFactor ? <span>{formatPercent(1 - change)} less</span> : <span class="quiet">steady</span>;
}

type Format = (t: Timings, now: Timings) => string;

const timings: [string, Format][] = [
  ['Total time', (t) => formatSeconds(t.total)], ['Calls', (t, now) => (t === now ? formatCalls(t) : formatCallsBefore(t, now))], ['Errors', (t) => formatPercent(t.errors / t.calls)],
  ['Mean', (t) => formatSeconds(t.mean)], ['p50', (t) => formatSeconds(t.p50)], ['p95', (t) => formatSeconds(t.p95)], ['p99', (t) => formatSeconds(t.p99)],
];

function Details({ of: s, calls, noun }: { of: Statement; calls: CountedSpans; noun: string }) {
  const cell = (t: Timings | undefined, format: Format) => <td class="number">{t?.calls ? format(t, s.now) : '–'}</td>;
  return (
    <>
      <div class="statement-text"><pre dir="ltr">{s.text}</pre><CopyButton text={s.text} what={`the ${noun.toLowerCase()}`} /></div>
      <p>Examples: <Examples list={s.examples} /> {s.now.calls > 0 && <>· <Count n={s.now.calls} of={calls}>all {plural(s.now.calls, 'call')}</Count></>}</p>
      <div class="statement-tables">
        <table class="figures" aria-label="Compared with the previous period">
          <thead><tr><td /><th scope="col" class="number">Now</th><th scope="col" class="number">Before</th></tr></thead>
          <tbody>{timings.map(([name, format]) => <tr key={name}><th scope="row">{name}</th>{cell(s.now, format)}{cell(s.before, format)}</tr>)}</tbody>
        </table>
        {s.endpoints.length > 0 && (
          <div class="figures-frame">
            <table class="figures" aria-label="Endpoints">
              <thead><tr><th scope="col">Caused by</th>{['Total time', 'Calls', 'Per request'].map((h) => <th key={h} scope="col" class="number">{h}</th>)}<th scope="col">Example</th></tr></thead>
              <tbody>
                {s.endpoints.map((e, i) => {
                  const service = { name: e.service, serviceNamespace: e.serviceNamespace };
                  const below = spanset(inService(service), ofOperation(e.operation ?? ''), `kind = ${e.kind}`);
                  return (
                    <tr key={i}>
                      <th scope="row">
                        <a class="statement-endpoint" href={subjectHref(serviceSubject(service, e.kind && (e.operation ?? ''), e.kind))}>
                          <ServiceName {...service} />{e.kind ? <bdi>{e.operation}</bdi> : <span class="quiet">no endpoint</span>}
                        </a>
                      </th>
                      <td class="number">{formatSeconds(e.total)}</td>
                      <td class="number">{e.kind ? <Count n={e.calls} of={{ ...calls, only: { ...calls.only, ...serviceParams(service), below } }} /> : groupDigits(e.calls)}</td>
                      <td class="number">{e.kind ? <PerRequest of={e} calls={calls} /> : '–'}</td>
                      <td><Examples list={[e.example]} /></td>
                    </tr>
                  );
                })}
              </tbody>
            </table>
            {s.omittedEndpoints && <p class="dependency-note quiet">Not listed: {plural(s.omittedEndpoints, 'endpoint')} with less total time.</p>}
          </div>
        )}
      </div>
    </>
  );
}
