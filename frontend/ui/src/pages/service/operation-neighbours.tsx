import { getBreakdown } from '../../api/breakdown';
import { getGraph } from '../../api/graph';
import type { Answer } from '../../api/http';
import type { Overview } from '../../api/services';
import { getTotals, labelText, lacksOf, type Metrics } from '../../api/span-metrics';
import { weighted } from '../../api/totals';
import { useCached, type Cached } from '../../api/use-cached';
import type { ShownRange } from '../../state/range';
import { Answered } from '../../components/answered';
import { Count, ErrorShare, subjectHref } from '../../components/doors';
import { ServiceName } from '../../components/service-name';
import type { CountedSpans } from '../../model/counted';
import { formatNumber, formatPercent, formatPercentile, formatSeconds } from '../../model/figures';
import { plural } from '../../model/format';
import type { Row } from '../../model/service-map';
import { inService, serviceOfNode, type ServiceID } from '../../model/services';
import { rowSubject, serviceSubject } from '../../model/subject';
import { rangeParams, type Counted } from '../../model/time-range';
import { spanset } from '../../model/traceql';
import { narrow } from '../../model/traceql-query';
import { callsOf, failuresOf } from './charts';
import { calleesOf } from './operation-calls';

// The service graph knows only services, so these panels read spans. That is why they may cover only the last day,
// and are not reloaded with every refresh of the page.
const day = 86_400_000;
const reloadAfter = 120_000;

/** The number of rows shown. */
const most = 50;

interface Caller {
  /** Empty for calls whose parent span is missing. */
  name: string;
  calls: number;
  errors: number;
  p95?: number;
}

async function getCallers(spans: string, failures: string, row: Row, range: { from: number; to: number }, signal: AbortSignal): Promise<Answer<{ list: Caller[]; time: Counted }>> {
  const by = 'parent.resource.service.name';
  const counting = { sampled: row.now.stored !== undefined };
  const ask = (of: string, fn: string) => getTotals(weighted(`${of} | ${fn} by (${by})`, counting), range, signal);
  const all = await Promise.all([
    ask(spans, 'count_over_time()'), ask(narrow(spans, failures), 'count_over_time()'), ask(spans, 'quantile_over_time(duration, .95)'),
  ]);
  // A missing value is the string "nil".
  const byName = (a: Answer<Metrics>) => new Map(a.value.series.map((s) => [labelText(s.labels, by).replace(/^nil$/, ''), s.values[0] ?? undefined]));
  const [calls, errors, p95] = all.map(byName);
  const callers = [...calls].map(([name, n = 0]) => ({ name, calls: n, errors: errors.get(name) ?? 0, p95: p95.get(name) }));
  const list = callers.filter((c) => c.calls > 0).sort((a, b) => b.calls - a.calls);
  return { value: { list, time: { start: range.from, end: range.to } }, incomplete: lacksOf(all).incomplete };
}

const Head = ({ titles }: { titles: string[] }) => <thead><tr>{titles.map((t, i) => <th key={t} scope="col" class={i > 0 ? 'number' : ''}>{t}</th>)}</tr></thead>;

const More = ({ of }: { of: unknown[] }) => (of.length === 0 ? <p class="nothing">None in this time range.</p> : of.length > most ? <p class="nothing">{of.length - most} more are left out.</p> : null);

const lastDayOf = (range: ShownRange) => ({ from: Math.max(range.from, range.to - day + 60_000), to: range.to });

export const versionOf = (range: ShownRange): string => String(Math.floor(Number(range.version) / reloadAfter));

/** Loads the last day of a range, and then all of it. That replaces the day if the server can read it. scope says which is shown. */
function useFarthest<T>(key: string, range: ShownRange, get: (part: { from: number; to: number }, signal: AbortSignal) => Promise<Answer<T>>): Cached<T> & { scope: string } {
  const isLong = range.to - range.from > day;
  const newest = useCached(key, versionOf(range), (signal) => get(lastDayOf(range), signal));
  const wantsAll = isLong && newest.state === 'loaded' && !newest.answer.incomplete?.timeout;
  const all = useCached<T | null>(wantsAll ? `all ${key}` : 'all of nothing', versionOf(range), async (signal) => {
    const none = { value: null, incomplete: null };
    if (!wantsAll) return none;
    const got = await get(range, signal).catch((err: unknown) => (signal.aborted ? Promise.reject(err) : none));
    return got.incomplete?.timeout || got.incomplete?.advice ? none : got;
  });
  if (all.state === 'loaded' && all.answer.value !== null) return { ...all, answer: { ...all.answer, value: all.answer.value }, scope: 'Of this operation' };
  return { ...newest, scope: `Of this operation${isLong ? ', in the last day of the range' : ''}` };
}

/** Replaces each of some calls with the span of the service's proxy above it, if it has one. That knows the caller. */
function atProxy(calls: string, ofService: string): string {
  const proxy = spanset(ofService, 'span:class = "proxy"');
  return `((${calls}) < ${proxy}) || (${proxy} !> (${calls}))`;
}

/** Returns a function that finds the service of a neighbour's spans, which in a mesh may have the name of its sidecar. */
function useOwners({ name }: ServiceID, neighbours: string[], range: ShownRange): (named: ServiceID) => ServiceID {
  const isNeeded = neighbours.some((n) => n.includes('.'));
  const got = useCached(`owners ${range.name} ${isNeeded ? name : ''}`, versionOf(range), async (signal) =>
    ({ value: isNeeded ? (await getGraph(range, name, signal)).value.nodes : [], incomplete: null }));
  const nodes = got.state === 'loaded' ? got.answer.value : [];
  return (named) => serviceOfNode(nodes.find((n) => n.sidecars?.includes(named.name)) ?? named);
}

/** Lists the callers and callees of one operation. */
export function OperationNeighbours({ service, overview, row, range }: { service: ServiceID; overview: Overview; row: Row; range: ShownRange }) {
  const q = callsOf(service, row);
  const tree = useFarthest(`call tree ${range.name} ${q}`, range, (part, signal) => getBreakdown({ q, ...rangeParams(part) }, signal));
  const spans = overview.services[0]?.proxyTime && overview.spans && row.kind === 'server' ? atProxy(q, overview.spans) : q;
  const callers = useFarthest(`callers ${range.name} ${spans}`, range, (part, signal) => getCallers(spans, failuresOf(overview), row, part, signal));
  const ownerOf = useOwners(service, [
    ...(callers.state === 'loaded' ? callers.answer.value.list.map((c) => c.name) : []),
    ...(tree.state === 'loaded' ? tree.answer.value.nodes.map((n) => n.service) : []),
  ], range);
  const link = (named: ServiceID) => <a href={subjectHref(serviceSubject(ownerOf(named)))}><ServiceName {...ownerOf(named)} /></a>;
  const from = (c: Caller, time: Counted): CountedSpans => ({
    subject: rowSubject(service, row), what: c.name ? `calls from ${c.name}` : 'calls without a calling span', time,
    q: narrow(spans, spanset(c.name ? inService(c, 'parent.') : '!(parent.resource.service.name != "")')),
  });
  const read = tree.state === 'loaded' ? tree.answer.value.selection : undefined;
  return (
    <>
      <section class="panel" aria-label="Callers">
        <div class="panel-head"><h2>Callers</h2><p class="quiet">{callers.scope}</p></div>
        <Answered of={callers} what="callers">
          {({ list, time }) => (
            <div class="figures-frame">
              <table class="figures" hidden={list.length === 0}>
                <Head titles={['Name', 'Share of calls', 'Errors', 'p95']} />
                <tbody>
                  {list.slice(0, most).map((c) => (
                    <tr key={c.name}>
                      <th scope="row"><div class="row-name">{c.name ? link(c) : <span class="quiet">No calling span</span>}</div></th>
                      <td class="number"><Count n={c.calls} of={from(c, time)}>{formatPercent(c.calls / list.reduce((sum, o) => sum + o.calls, 0))}</Count></td>
                      <td class="number"><ErrorShare of={c} spans={from(c, time)} /></td>
                      <td class="number">{c.p95 === undefined ? '–' : formatPercentile(c.p95)}</td>
                    </tr>
                  ))}
                </tbody>
              </table>
              <More of={list} />
            </div>
          )}
        </Answered>
      </section>
      <section class="panel" aria-label="Callees">
        <div class="panel-head"><h2>Callees</h2><p class="quiet">{tree.scope}{read?.sampled && `, from a sample of ${plural(read.requests, 'call')}`}</p></div>
        <Answered of={tree} what="callees">
          {(calls) => {
            const list = calleesOf(calls?.nodes ?? []);
            return (
              <div class="figures-frame">
                <table class="figures" hidden={list.length === 0}>
                  <Head titles={['Name', 'Per call', 'Errors', 'Mean']} />
                  <tbody>
                    {list.slice(0, most).map((c, i) => (
                      <tr key={i}>
                        <th scope="row">
                          <div class="row-name">
                            {c.service && link(c.service)}
                            <a class="cut" title={c.operation} href={subjectHref(serviceSubject(c.service ?? service, c.operation, c.kind))}><bdi>{c.operation}</bdi></a>
                          </div>
                        </th>
                        <td class="number">{formatNumber(c.calls)}</td>
                        <td class="number">{formatPercent(c.errors / c.calls)}</td>
                        <td class="number">{formatSeconds(c.seconds / c.calls)}</td>
                      </tr>
                    ))}
                  </tbody>
                </table>
                <More of={list} />
              </div>
            );
          }}
        </Answered>
      </section>
    </>
  );
}
