import { useEffect, useMemo } from 'preact/hooks';
import { getOverview, type Overview } from '../../api/services';
import { getTotals, labelText } from '../../api/span-metrics';
import { type Cached } from '../../api/use-cached';
import { useConfirmed } from '../../api/use-confirmed';
import { useDeployments } from '../../api/versions';
import { countedHref, rangeHref, useRange, type ShownRange } from '../../state/range';
import { setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { subjectHref } from '../../components/doors';
import { Budget, objectiveHref, objectiveWords, useObjectives } from '../../components/overview/budget';
import { ProblemTag, State } from '../../components/overview/rows-table';
import { useHealth, type Found } from '../../components/overview/use-health';
import { ServiceName } from '../../components/service-name';
import { useRefreshing } from '../../components/use-refreshing';
import { RolesNote } from '../../components/roles-note';
import { present } from '../../model/clock';
import { formatNumber, formatSeconds } from '../../model/figures';
import { blames } from '../../model/findings';
import { concerns } from '../../model/findings';
import { isSilence, problemOf, type Known } from '../../model/health';
import { findOperation, readRole, roles } from '../../model/roles';
import type { Row } from '../../model/service-map';
import { readService, serviceLabel, type ServiceID } from '../../model/services';
import { readTab, serviceSubject, type ServiceSubject } from '../../model/subject';
import { rangeUpTo, rangeWords } from '../../model/time-range';
import { otherOperations, quote, spanset } from '../../model/traceql';
import { SubjectFrame } from '../subject/frame';
import { useAffected } from './affected';
import { callsOf, Charts } from './charts';
import { Incidents } from './incidents';
import { Instrumentation } from './instrumentation';
import { Neighbours } from './neighbours';
import { OperationNeighbours } from './operation-neighbours';
import { Operations } from './operations';
import { Slowest } from './slowest';
import { VersionsPanel } from './versions';

/** The page of one service or one of its operations. */
export default function ServicePage() {
  const { query } = useLocation();
  const named = readService(query, 'name');
  const service = useMemo(() => named, [named.name, named.serviceNamespace]);
  const operation = query.get('operation') ?? undefined;
  const subject = serviceSubject(service, operation, query.get('kind') ?? undefined, readRole(query));
  const range = useRange();
  const overview = useConfirmed(`service ${range.name} ${JSON.stringify(service)}`, range.version, (signal, examine) => getOverview(range, service, signal, '', examine));
  const found = useHealth(range, overview.state !== 'loading', service.name);
  const loaded = overview.state === 'loaded' ? overview.answer.value : undefined;
  const row = operation === undefined ? loaded?.services[0] : findOperation(loaded?.operations, subject);
  useOwnerOfSidecar(service, loaded?.services[0]);
  useOperationOfSpanName(loaded, loaded && !row ? operation : undefined, range);
  const known = useAffected(found.known, service, operation !== undefined || readTab(query) === 'overview' ? loaded : undefined, range);
  const problem = problemOf(known, service, operation === undefined ? undefined : row);
  const marked = row && { ...row, problem };
  const head = (
    <>
      <h1>
        {operation === undefined ? <ServiceName {...service} />
          : <><a href={subjectHref(serviceSubject(service), readTab(query))}><ServiceName {...service} /></a> <span class="quiet">›</span> <bdi>{operation}</bdi></>}
      </h1>
      {marked ? <p><State of={marked} /></p> : problem?.silent && <p><ProblemTag of={problem} /></p>}
    </>
  );
  const links = (
    <>
      <a class="button" href={countedHref('/explore', { q: callsOf(service, row) }, loaded)}>Explore</a>
      <a class="button" href={rangeHref('/map', { service: serviceLabel(service) })}>Map</a>
    </>
  );
  const resolved = { subject: { ...subject, kind: row?.kind ?? subject.kind, role: row?.role ?? subject.role }, open: known.open };
  return (
    <SubjectFrame subject={subject} resolved={overview.state === 'loading' ? undefined : resolved} head={head} links={links}
      incidents={found.list.filter((f) => concerns(f, service))} counted={loaded && marked && { of: marked, time: loaded }}>
      <OverviewTab subject={subject} overview={overview} row={marked} found={{ ...found, known }} range={range} />
    </SubjectFrame>
  );
}

interface OverviewProps {
  subject: ServiceSubject;
  overview: Cached<Overview>;
  /** The subject's figures, if it has spans. */
  row?: Row;
  found: Found;
  range: ShownRange;
}

function OverviewTab({ subject, overview, row, found, range }: OverviewProps) {
  const { service, operation } = subject;
  const marks = useDeployments(range, service.name);
  useRefreshing(range.lookback ? 30_000 : 0);
  const loaded = overview.state === 'loaded' ? overview.answer.value : undefined;
  // No search selects the folded operations.
  const searched = operation === otherOperations ? undefined : operation;
  return (
    <>
      {loaded?.serviceNamespaces && <Namespaces service={service} all={loaded.serviceNamespaces} />}
      {(operation === undefined || overview.state !== 'loading') && <Incidents subject={subject} row={row} found={found} range={range} marks={marks} />}
      <RolesNote of={overview} />
      <Answered of={overview} what="the service">
        {(o) => (
          <>
            {row && <Counting row={row} />}
            {row ? <Charts service={service} row={row} points={o} marks={marks} /> : <NoSpans service={service} known={found.known} range={range} />}
            <Instrumentation service={service} range={range} only={operation === undefined ? undefined : (n) => Boolean(n.operations?.includes(operation))} />
            <Objectives service={service.name} operation={operation} range={range} />
            {o.operations && (operation === undefined || !row) && <Operations known={found.known} service={service} overview={o} marks={marks} range={range} />}
          </>
        )}
      </Answered>
      <div class="panels">
        {operation === undefined && <Neighbours service={service} known={found.known} range={range} />}
        {searched !== undefined && row && loaded && <OperationNeighbours service={service} overview={loaded} row={row} range={range} />}
        <VersionsPanel service={service} spans={loaded?.spans} operation={operation} range={range} />
        {overview.state !== 'loading' && <Slowest subject={searched === undefined ? serviceSubject(service) : serviceSubject(service, searched, row?.kind, row?.role)} range={range} />}
      </div>
    </>
  );
}

function NoSpans({ service, known, range }: { service: ServiceID; known: Known; range: ShownRange }) {
  const silence = known.open.find((f) => f.down && isSilence(f) && blames(f, service) && f.since <= range.from);
  return (
    <p class="panel nothing">
      No spans in this time range: {rangeWords(range)}.
      {silence && <> <a href={subjectHref(serviceSubject(service), 'overview', {}, rangeUpTo(silence.since, range, present()))}>Go to its newest spans</a></>}
    </p>
  );
}

/** Says what an operation counts as, or what a service's proxies add. */
function Counting({ row: { role, why, sidecars, proxyTime } }: { row: Row }) {
  if (role) return <p class="quiet"><b>{roles[role].one}.</b> {why}</p>;
  if (!sidecars && !proxyTime) return null;
  return (
    <p class="quiet">
      {sidecars && <>This service includes the spans of <bdi>{sidecars.join(', ')}</bdi>. </>}
      {proxyTime ? <>Its proxies add <b>{formatSeconds(proxyTime)}</b> to a request on average, beyond the durations below.</> : null}
    </p>
  );
}

/** Replaces the name of a sidecar in the URL with the service that the server has answered for. */
function useOwnerOfSidecar(named: ServiceID, owner: ServiceID | undefined): void {
  useEffect(() => {
    if (owner && named.name && owner.name !== named.name) setQuery({ name: owner.name, serviceNamespace: owner.serviceNamespace ?? '' });
  }, [named, owner]);
}

/** Links from alerts and from earlier releases name a span instead of an operation. This replaces such a name in the
 * URL with the operation that most of its spans have. */
function useOperationOfSpanName(overview: Overview | undefined, name: string | undefined, range: ShownRange): void {
  const spans = overview?.spans;
  useEffect(() => {
    if (name === undefined || !spans) return;
    // Links of earlier releases also have a placeholder for the port of a host.
    const withPort = overview.operations?.find((r) => r.name !== name && r.name.replace(/:\d+/, ':{id}') === name);
    if (withPort) return setQuery({ operation: withPort.name });
    const abort = new AbortController();
    getTotals(`${spanset(spans, `name = ${quote(name)}`)} | count_over_time() by (span:operation) | topk(1)`, range, abort.signal).then(
      ({ value: { series } }) => series[0]?.values[0] && setQuery({ operation: labelText(series[0].labels, 'span:operation') }),
      () => {}, // the page already says that there are no such spans
    );
    return () => abort.abort();
  }, [spans, name, range.name]);
}

/** Links to the services that have this one's name. */
function Namespaces({ service, all }: { service: ServiceID; all: string[] }) {
  return (
    <nav class="service-namespaces" aria-label="Namespaces">
      <span class="quiet">{all.length} namespaces have a service of this name:</span>
      {[undefined, ...all].map((serviceNamespace) => (
        <a key={JSON.stringify([serviceNamespace])} aria-current={serviceNamespace === service.serviceNamespace ? 'page' : undefined}
          href={subjectHref(serviceSubject({ name: service.name, serviceNamespace }))}>
          <bdi>{serviceNamespace === undefined ? 'all together' : serviceNamespace || 'no namespace'}</bdi>
        </a>
      ))}
    </nav>
  );
}

function Objectives({ service, operation, range }: { service: string; operation?: string; range: ShownRange }) {
  const list = useObjectives(range).filter((o) => o.service === service && (operation === undefined || operation === (o.normalizedOperation ?? o.operation)));
  if (list.length === 0) return null;
  return (
    <section class="panel figures-frame" aria-label="SLOs" tabIndex={0}>
      <table class="figures">
        <thead><tr><th scope="col">SLO</th><th scope="col">Target</th><th scope="col">Error budget</th><th scope="col">Burn rate</th></tr></thead>
        <tbody>
          {list.map((o) => (
            <tr key={o.name}>
              <th scope="row"><a href={objectiveHref(o)}><bdi>{o.name}</bdi></a></th>
              <td>{(o.operation ?? o.normalizedOperation) && <><bdi>{o.operation ?? o.normalizedOperation}</bdi>: </>}{objectiveWords(o)}</td>
              <td><Budget of={o} /></td>
              <td>{o.windows?.map((w) => `${formatNumber(w.burnRate)} in ${w.window}`).slice(0, 4).join(', ')}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {[...new Set(list.flatMap((o) => o.warnings ?? []))].map((w) => <Banner key={w}>SLOs: {w}</Banner>)}
    </section>
  );
}
