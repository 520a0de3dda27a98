import type { ComponentChildren, ComponentType } from 'preact';
import { useCached } from '../../api/use-cached';
import { severalEnvironments } from '../../state/environments';
import { setEnvironment, useEnvironment, useLocation } from '../../state/router';
import { useStore } from '../../state/store';
import { Answered } from '../../components/answered';
import { CountedTime } from '../../components/counted-time';
import { Count, subjectHref } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { Loading } from '../../components/message';
import { useTitle } from '../../components/use-title';
import { inEnvironment } from '../../model/alerts';
import type { Finding } from '../../model/answers';
import { plural } from '../../model/format';
import type { Health } from '../../model/service-map';
import { isFolded, readTab, subjectLabel, tabs, type Subject, type Tab, type TabProps } from '../../model/subject';
import type { Counted } from '../../model/time-range';
import { otherOperations } from '../../model/traceql';
import { isUnhealthy } from '../../model/trouble';
import { marksFigure } from '../../model/trouble';
import '../../styles/subject.css';

type OtherTab = Exclude<Tab, 'overview'>;

const labels: Record<Tab, string> = { overview: 'Overview', breakdown: 'Breakdown', errors: 'Errors', traces: 'Traces', customers: 'Customers', alerts: 'Alerts' };

const loaders: Record<OtherTab, () => Promise<ComponentType<Required<TabProps>>>> = {
  breakdown: async () => (await import('../breakdown')).BreakdownTab,
  errors: async () => (await import('../errors')).ErrorsTab,
  traces: async () => (await import('./traces')).TracesTab,
  customers: async () => (await import('./customers')).CustomersTab,
  alerts: async () => (await import('../alerts/subject-alerts')).SubjectAlerts,
};

interface Props {
  /** As the URL names it. */
  subject: Subject;
  /** The same with what only the server knows, such as its kind. It is absent while that is loading. */
  resolved?: Required<TabProps>;
  /** The heading, and what is said beside it. */
  head: ComponentChildren;
  /** Its calls in the time range, if it has any. */
  counted?: { of: Health; time: Counted };
  /** Those of the time range that it causes or suffers from. */
  incidents: Finding[];
  /** Links to other pages. */
  links: ComponentChildren;
  /** The overview. */
  children: ComponentChildren;
}

/** The page of a service, an operation or a dependency. */
export function SubjectFrame({ subject, resolved, head, counted, incidents, links, children }: Props) {
  const own = tabs.filter((t) => t !== 'customers' || subject.of === 'service');
  const asked = readTab(useLocation().query);
  const tab = own.includes(asked) ? asked : 'overview';
  useTitle(tab === 'overview' ? subjectLabel(subject) : `${labels[tab]} · ${subjectLabel(subject)}`);
  const otherTab = (other: OtherTab) => {
    if (isFolded(subject)) return <p class="panel nothing">No query selects the rare names that are counted together as {otherOperations}.</p>;
    return resolved ? <LoadedTab key={other + subjectLabel(subject)} tab={other} of={resolved} /> : <Loading what="the page" />;
  };
  return (
    <div class={`page ${subject.of} ${tab === 'overview' && counted && !isUnhealthy(counted.of) ? 'calm' : ''}`}>
      <header class="page-head">
        {head}
        {/* The other tabs count for themselves, at another moment, so two totals would disagree. */}
        {counted && tab === 'overview' && <Totals subject={resolved?.subject ?? subject} {...counted} />}
        <nav class="page-links" aria-label="Other pages">{links}</nav>
      </header>
      <nav class="tabs subject-tabs" aria-label="Views">
        {own.map((t) => <a key={t} href={subjectHref(subject, t)} aria-current={t === tab ? 'page' : undefined}>{labels[t]}</a>)}
      </nav>
      {tab !== 'alerts' && <EnvironmentNote incidents={incidents} />}
      {tab === 'overview' ? children : otherTab(tab)}
    </div>
  );
}

/** Explains why the page's figures differ from those of its incidents. */
function EnvironmentNote({ incidents }: { incidents: Finding[] }) {
  const selected = useEnvironment();
  const several = useStore(severalEnvironments);
  const names = [...new Set(incidents.flatMap((f) => f.environment || []))];
  if (selected || !several || names.length === 0) return null;
  return (
    <p class="environment-note quiet">
      This page counts all environments. An incident counts only its own, while it lasts.
      {names.map((name) => <button key={name} type="button" class="button" onClick={() => setEnvironment(name)}><bdi>Only calls{inEnvironment(name)}</bdi></button>)}
    </p>
  );
}

function Totals({ subject, of, time }: { subject: Subject; of: Health; time: Counted }) {
  const { now } = of;
  return (
    <p class="subject-totals">
      <Count n={now.calls} of={{ subject, time }}>{plural(now.calls, subject.of === 'dependency' && subject.kind === 'queue' ? 'message' : 'call')}</Count>
      {now.errors > 0 && <Count n={now.errors} of={{ subject, time, failed: true }} class={marksFigure(of, 'failing') ? 'bad' : ''}>{plural(now.errors, 'error')}</Count>}
      <CountedTime of={time} />
      <Estimated from={now.stored?.calls} />
    </p>
  );
}

/** The scripts of a tab are loaded when it is first opened. */
function LoadedTab({ tab, of }: { tab: OtherTab; of: Required<TabProps> }) {
  const loaded = useCached(`tab ${tab}`, '', async () => ({ value: await loaders[tab](), incomplete: null }));
  return <Answered of={loaded} what="the page">{(Content) => <Content {...of} />}</Answered>;
}
