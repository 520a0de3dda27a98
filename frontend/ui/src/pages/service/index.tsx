import { getOverview, type Overview, type Row } from '../../api/services';
import { useKept } from '../../api/use-kept';
import { useVersionMarks, type VersionMark } from '../../api/versions';
import { rangeHref, useRange, type ShownRange } from '../../app/range';
import { useLocation } from '../../app/router';
import { Answered } from '../../components/answered';
import { Budget, objectiveWords, useObjectives } from '../../components/overview/budget';
import { Findings } from '../../components/overview/findings';
import { Changed, RowsTable } from '../../components/overview/rows-table';
import { ServiceName } from '../../components/service-name';
import { useRefreshing } from '../../components/use-refreshing';
import { useTitle } from '../../components/use-title';
import { formatNumber } from '../../model/figures';
import { rangeWords } from '../../model/time-range';
import { callsOf, Charts } from './charts';
import { Neighbours } from './neighbours';
import { Slowest } from './slowest';
import { VersionsPanel } from './versions';

/** The page of one service or one of its operations: metrics, and links to related pages. */
export default function ServicePage() {
  const { query } = useLocation();
  const service = query.get('name') ?? '';
  const operation = query.get('operation') ?? undefined;
  const range = useRange();
  const overview = useKept(`service ${range.name} ${service}`, range.version, (signal) => getOverview(range, service, signal));
  const marks = useVersionMarks(range, service);
  useTitle(operation ? `${operation} · ${service}` : service);
  useRefreshing(range.lookback ? 30_000 : 0);
  const shown = (o: Overview): Row | undefined =>
    operation === undefined ? o.services[0] : o.operations?.find((r) => r.name === operation && r.kind === (query.get('kind') ?? r.kind));
  const row = overview.state === 'loaded' ? shown(overview.answer.value) : undefined;
  return (
    <div class="page">
      <header class="page-head">
        <h1>
          {operation === undefined ? <ServiceName name={service} />
            : <><a href={rangeHref('/service', { name: service })}><ServiceName name={service} /></a> <span class="quiet">›</span> <bdi>{operation}</bdi></>}
        </h1>
        {row?.change && <p><Changed change={row.change} /></p>}
        <nav class="page-links" aria-label="Other views of this service">
          <a class="button" href={rangeHref('/explore', { q: callsOf(service, row) })}>Explore</a>
          <a class="button" href={rangeHref('/errors', { service })}>Errors</a>
          <a class="button" href={rangeHref('/map', { service })}>Map</a>
          <a class="button" href={rangeHref('/search', { service, ...(operation && { operation }) })}>Traces</a>
        </nav>
      </header>
      <Findings range={range} marks={marks} service={service} pageLoads={overview.state === 'loading'} />
      <Answered of={overview} what="the service">
        {(o) => (
          <>
            {row ? <Charts service={service} row={row} points={o} marks={marks} /> : <p class="panel nothing">No spans in this time range: {rangeWords(range)}.</p>}
            <Objectives service={service} range={range} />
            {o.operations && <Operations service={service} overview={o} marks={marks} range={range} current={row} />}
          </>
        )}
      </Answered>
      <div class="panels">
        <Neighbours service={service} range={range} />
        <VersionsPanel service={service} range={range} />
        <Slowest service={service} operation={operation} range={range} />
      </div>
    </div>
  );
}

interface OperationsProps {
  service: string;
  overview: Overview;
  marks: VersionMark[];
  range: ShownRange;
  current?: Row;
}

function Operations({ service, overview, marks, range, current }: OperationsProps) {
  return (
    <section class="panel" aria-label="Operations">
      <div class="panel-head">
        <h2>Operations</h2>
        {overview.omitted ? <p class="quiet">The {overview.omitted} with the fewest calls are left out.</p> : null}
      </div>
      <RowsTable of="Operation" rows={overview.operations!} points={overview} marks={() => marks} deps={[marks, range, current]}
        name={(r) => (
          <div class="row-name">
            <a class="cut" title={r.name} aria-current={r === current ? 'page' : undefined} href={rangeHref('/service', { name: service, operation: r.name, kind: r.kind! })}>
              <bdi>{r.name || 'without a name'}</bdi>
            </a>
            <span class="quiet kind">{r.kind}</span>
          </div>
        )} />
    </section>
  );
}

function Objectives({ service, range }: { service: string; range: ShownRange }) {
  const list = useObjectives(range).filter((o) => o.service === service);
  if (list.length === 0) return null;
  return (
    <section class="panel figures-frame" aria-label="Objectives" tabIndex={0}>
      <table class="figures">
        <thead><tr><th scope="col">Objective</th><th scope="col">Target</th><th scope="col">Budget</th><th scope="col">Burn rate</th></tr></thead>
        <tbody>
          {list.map((o) => (
            <tr key={o.name}>
              <th scope="row"><bdi>{o.name}</bdi></th>
              <td>{o.operation && <><bdi>{o.operation}</bdi>: </>}{objectiveWords(o)}</td>
              <td><Budget of={o} /></td>
              <td>{o.windows?.map((w) => `${formatNumber(w.burnRate)} in ${w.window}`).slice(0, 4).join(', ')}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
