import type { ComponentChildren } from 'preact';
import { useContext, useEffect, useMemo, useState } from 'preact/hooks';
import { getErrors } from '../../api/errors';
import { useCached } from '../../api/use-cached';
import { useNamespaces } from '../../state/namespaces';
import { useRange, type ShownRange } from '../../state/range';
import { useLocation } from '../../state/router';
import { useStore } from '../../state/store';
import { hidesOwnService } from '../../components/tenant';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { Findings } from '../../components/overview/findings';
import { useHealth } from '../../components/overview/use-health';
import { isAbout } from '../../model/alerts';
import type { ErrorGroup, ErrorGroups, Finding } from '../../model/answers';
import { clockTime } from '../../model/figures';
import { concerns } from '../../model/findings';
import { errorsOfOthers } from '../../model/own-service';
import { readService } from '../../model/services';
import { selectionOf, serviceSubject, subjectLabel, type TabProps } from '../../model/subject';
import { rangeWords } from '../../model/time-range';
import '../../styles/subject.css';
import { GroupView } from './group';
import { ApartList, GroupList, ListHead } from './list';
import { apartLists, ErrorsOf, groupHref, useHeading, useOutcome, type Apart } from './parts';

function useErrors(range: ShownRange, group: string) {
  const { subject, namespaces } = useContext(ErrorsOf);
  const outcome = useOutcome();
  const selection = { ...(subject ? selectionOf(subject) : namespaces && { namespaces }), ...(outcome && { outcome }) };
  const isOpened = useLocation().query.has('group');
  const hidesOwn = useStore(hidesOwnService) && !subject;
  const got = useCached(`errors ${JSON.stringify([range.name, selection, group])}`, range.version, (signal) => getErrors(range, selection, group, signal));
  const all = got.state === 'loaded' ? got.answer.value : undefined;
  const others = useMemo(() => all && errorsOfOthers(all), [all]);
  return got.state === 'loaded' && others && hidesOwn && !isOpened ? { ...got, answer: { ...got.answer, value: others } } : got;
}

const groupsOf = (all: ErrorGroups, apart?: Apart): ErrorGroup[] => all[apart ?? 'groups'] ?? [];

/** The errors of all services, or of the one that the filter names. */
export default function ErrorsPage() {
  const service = readService(useLocation().query, 'service');
  const namespaces = useNamespaces();
  const range = useRange();
  const [ready, setReady] = useState(false);
  const found = useHealth(range, ready, service.name || undefined, service.name ? '' : namespaces);
  const list = found.open.filter((f) => !service.name || concerns(f, service));
  const alerts = found.alerts.filter((a) => !service.name || isAbout(a, service));
  const errors = <Errors open={found.known.open} incidents={<Findings found={found} list={list} alerts={alerts} range={range} />} onLoaded={setReady} />;
  return <ErrorsOf.Provider value={{ ...(service.name ? { subject: serviceSubject(service) } : { namespaces }), isTab: false }}><div class="page errors">{errors}</div></ErrorsOf.Provider>;
}

export function ErrorsTab({ subject, open }: TabProps) {
  return <ErrorsOf.Provider value={{ subject, isTab: true }}><div class="subject-tab errors"><Errors open={open} /></div></ErrorsOf.Provider>;
}

/** Lists the error groups, or shows the group that the URL names. */
function Errors({ open = [], incidents, onLoaded }: { open?: Finding[]; incidents?: ComponentChildren; onLoaded?: (loaded: boolean) => void }) {
  const { query } = useLocation();
  const range = useRange();
  const { subject, isTab } = useContext(ErrorsOf);
  const label = subject ? subjectLabel(subject) : '';
  const id = query.get('group')?.trim().toLowerCase() ?? '';
  const apart = apartLists.find((name) => query.get(name) === 'true');
  const got = useErrors(range, '');
  useEffect(() => onLoaded?.(got.state !== 'loading'), [got.state]);
  const loaded = got.state === 'loaded' ? got.answer.value : undefined;
  return (
    <>
      {id ? <a class="errors-back" href={groupHref('')}>‹ All errors{label && <> of <bdi>{label}</bdi></>}</a> : <ListHead all={loaded} label={label} />}
      {id && !loaded && !isTab && <h1 class="sr-only">Errors</h1>}
      {!id && incidents}
      <Answered of={got} what="errors">
        {(all) => {
          if (!id) return <><Cuts of={all} /><GroupList all={all} open={open} label={label} range={range} />{apartLists.map((of) => <ApartList key={of} of={of} all={all} range={range} />)}</>;
          const unlisted = !groupsOf(all, apart).some((g) => g.id === id);
          return unlisted ? <ErrorsOf.Provider value={{ subject, isTab }}><Unlisted id={id} apart={apart} range={range} /></ErrorsOf.Provider> : <Opened all={all} id={id} apart={apart} range={range} />;
        }}
      </Answered>
    </>
  );
}

/** Fetches a group separately, because a truncated list may have omitted it, or it may be in other namespaces. */
function Unlisted({ id, apart, range }: { id: string; apart?: Apart; range: ShownRange }) {
  const got = useErrors(range, id);
  return <Answered of={got} what="the group">{(all) => <Opened all={all} id={id} apart={apart} range={range} />}</Answered>;
}

function Opened({ all, id, apart, range }: { all: ErrorGroups; id: string; apart?: Apart; range: ShownRange }) {
  const Heading = useHeading();
  const group = groupsOf(all, apart).find((g) => g.id === id);
  return (
    <>
      <Cuts of={all} />
      {group ? <GroupView key={id} group={group} apart={apart} all={all} range={range} /> : (
        <section class="panel errors-none">
          <Heading>No errors in this group</Heading>
          <p class="quiet">None occurred in this time range ({rangeWords(range)}). They may have stopped earlier: choose a longer range.</p>
        </section>
      )}
    </>
  );
}

function Cuts({ of }: { of: ErrorGroups }) {
  if (!of.cut) return null;
  return <Banner>{of.countedFrom && <strong>Counts begin at {clockTime(of.countedFrom)}. </strong>}{of.cut.join(' ')}</Banner>;
}
