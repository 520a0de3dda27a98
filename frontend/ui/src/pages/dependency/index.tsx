import type { ComponentChildren } from 'preact';
import { getDependency, type Dependencies, type Dependency } from '../../api/statements';
import { useCached } from '../../api/use-cached';
import { useDeployments } from '../../api/versions';
import { rangeHref, useRange, type ShownRange } from '../../state/range';
import { useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { CountedTime } from '../../components/counted-time';
import { subjectHref } from '../../components/doors';
import { Findings } from '../../components/overview/findings';
import { Ended, ProblemTag } from '../../components/overview/rows-table';
import { useHealth, type Found } from '../../components/overview/use-health';
import { ServiceName } from '../../components/service-name';
import { useTitle } from '../../components/use-title';
import { UnlessHidden } from '../../components/hidden';
import { edgeSpans } from '../../model/counted';
import { nodeSubject, serviceSubject, type DependencySubject } from '../../model/subject';
import { rangeWords, type Counted } from '../../model/time-range';
import { isUnhealthy } from '../../model/trouble';
import { markedNode } from '../map/problems';
import { kindWords, troubleText } from '../map/words';
import { SubjectFrame } from '../subject/frame';
import { Charts } from './charts';
import { HealthTable } from './health-table';
import { LagPanel } from './lag';
import { Stages } from './stages';
import { Statements, Waits } from './statements';
import { subjectOf } from './subject';

/** The page of a database, a cache, a queue or an external service, or without a name the list of all. */
export default function DependencyPage() {
  const { query } = useLocation();
  const name = query.get('name') ?? '';
  const kind = query.get('kind') ?? '';
  const range = useRange();
  const found = useCached(`dependency ${range.name} ${kind} ${name}`, range.version, (signal) => getDependency(range, name, kind, signal));
  const health = useHealth(range, found.state !== 'loading');
  const content = (
    <Answered of={found} what={name ? 'the dependency' : 'dependencies'}>
      {(d) => (d.node ? <Details of={d} found={health} range={range} /> : <List of={d} found={health} wanted={name} range={range} />)}
    </Answered>
  );
  if (!name) return <AllDependencies time={found.state === 'loaded' ? found.answer.value : undefined}>{content}</AllDependencies>;
  const d = found.state === 'loaded' && found.answer.value.node ? found.answer.value : undefined;
  const subject: DependencySubject = { of: 'dependency', name, kind };
  const node = d && markedNode(d.node, health.known);
  const head = (
    <>
      <h1><bdi>{name}</bdi></h1>
      {d && <p class="quiet">{kindWords[d.node.kind]}</p>}
      {node && <p><ProblemTag of={node.problem} /> {node.trouble && <span class="bad">{troubleText(node)}</span>} <Ended of={node} /></p>}
    </>
  );
  const links = (
    <>
      <a class="button" href={rangeHref('/dependency')}>All dependencies</a>
      <a class="button" href={rangeHref('/map', d ? { service: d.node.name } : {})}>Map</a>
    </>
  );
  // A dependency without calls has no kind, and any kind finds as little.
  const resolved = d ? subjectOf(d) : { ...subject, kind: kind || 'external' };
  return (
    <SubjectFrame subject={subject} resolved={found.state === 'loading' && !kind ? undefined : { subject: resolved, open: health.known.open }} head={head} links={links}
      incidents={d ? incidentsOf(d, health) : []} counted={d && node && { of: node, time: d }}>
      {content}
    </SubjectFrame>
  );
}

const incidentsOf = ({ node }: Dependency, found: Found) => found.list.filter((f) => [f.dependency, f.peer].some((name) => name === node.name || (name && name === node.peer)));

function AllDependencies({ time, children }: { time?: Counted; children: ComponentChildren }) {
  useTitle('Dependencies');
  return (
    <div class="page dependency">
      <header class="page-head">
        <h1>Dependencies</h1>
        {time && <CountedTime of={time} />}
        <nav class="page-links" aria-label="Other pages"><a class="button" href={rangeHref('/map')}>Map</a></nav>
      </header>
      {children}
    </div>
  );
}

function Details({ of: d, found, range }: { of: Dependency; found: Found; range: ShownRange }) {
  const isQueue = d.node.kind === 'queue';
  const marks = useDeployments(range);
  const services = (title: string, list: Dependency['callers'] = [], consume = false) => (
    <HealthTable title={title} of="Service" rows={list} name={(s) => <a href={subjectHref(serviceSubject(s))}><ServiceName {...s} /></a>}
      spans={(s) => (consume ? edgeSpans(d.node, { ...s, kind: 'service' }, d) : edgeSpans({ ...s, kind: 'service' }, d.node, d))} />
  );
  return (
    <>
      <Findings found={found} list={incidentsOf(d, found)} alerts={found.alerts.filter((a) => a.services?.includes(d.node.peer ?? d.node.name))} range={range} marks={marks} />
      {d.shortened && <Banner>The time range is longer than this tenant may query, so only its most recent part is shown.</Banner>}
      {d.cut?.map((sentence) => <Banner key={sentence}>{sentence}</Banner>)}
      <Charts of={d} />
      {d.lag && <LagPanel queue={d.node} time={d} lag={d.lag} consumed={(d.consumers ?? []).reduce((sum, c) => sum + c.now.calls, 0)} />}
      {d.node.failedStage && <Stages of={d} />}
      <Waits of={d} />
      <Statements of={d} range={range} goesOn={isUnhealthy(markedNode(d.node, found.known))} />
      {!d.node.failedStage && <Stages of={d} />}
      {isQueue ? <div class="panels">{services('Producers', d.callers)}{services('Consumers', d.consumers, true)}</div> : services('Callers', d.callers)}
      {d.omittedServices && <p class="quiet">The {d.omittedServices} services with the fewest calls are left out.</p>}
    </>
  );
}

function List({ of, found, wanted, range }: { of: Dependencies; found: Found; wanted: string; range: ShownRange }) {
  return (
    <>
      {wanted && <p class="panel nothing"><UnlessHidden what={`calls to ${wanted}`}>No calls to <bdi>{wanted}</bdi> in this time range: {rangeWords(range)}.</UnlessHidden></p>}
      <HealthTable title="Dependencies by total time" of="Name" rows={of.dependencies.map((n) => markedNode(n, found.known))} spans={(n) => ({ subject: nodeSubject(n), time: of })}
        name={(n) => <><a class="cut" href={subjectHref(nodeSubject(n))}><bdi>{n.peer ?? n.name}</bdi></a><span class="quiet kind">{kindWords[n.kind]}</span><ProblemTag of={n.problem} /></>} />
      {of.omittedDependencies && <p class="quiet">The {of.omittedDependencies} with the least total time are left out.</p>}
    </>
  );
}
