import type { ComponentChildren } from 'preact';
import { useContext, useMemo, useRef } from 'preact/hooks';
import { useDeployments } from '../../api/versions';
import { useEntryState } from '../../state/history-entry';
import { namespaces as visible } from '../../state/login';
import { useShortcuts } from '../../state/keyboard';
import { rangeHref, type ShownRange } from '../../state/range';
import { navigate, setQuery, useLocation } from '../../state/router';
import { CountedTime } from '../../components/counted-time';
import { Estimated } from '../../components/estimated';
import { useGradual } from '../../components/use-gradual';
import { useTitle } from '../../components/use-title';
import { Segmented } from '../../components/segmented';
import type { ErrorGroups, Finding } from '../../model/answers';
import { outcomeChoices } from '../../model/outcomes';
import { foldEchoes, isEstimate, isFresh } from '../../model/error-echoes';
import { fits, hasStopped } from '../../model/error-groups';
import { clockRange, clockTime } from '../../model/figures';
import { plural } from '../../model/format';
import { hiddenWords } from '../../model/hidden';
import { rangeWords } from '../../model/time-range';
import { ErrorsOf, GroupCount, useOutcome, type Apart } from './parts';
import { FailureRows, OriginRow } from './row';

/** The number of rows shown initially, and added by each "Show more". */
const batch = 30;
const apartAtFirst = 10;

export function ListHead({ all, label: service }: { all?: ErrorGroups; label: string }) {
  const { isTab } = useContext(ErrorsOf);
  useTitle(service ? `Errors of ${service}` : 'Errors');
  const filter = useLocation().query.get('filter') ?? '';
  const outcome = useOutcome();
  const box = useRef<HTMLInputElement>(null);
  useShortcuts('Errors', [{ keys: ['f'], what: 'Filter the errors', run: () => box.current?.focus() }]);
  const groups = all?.groups ?? [];
  const spans = all?.estimatedSpans ?? all?.spans ?? 0;
  const services = [...new Set([service, ...[...groups, ...(all?.handled ?? []), ...(all?.probes ?? [])].flatMap((g) => g.services.map((s) => s.service))])].filter(Boolean).sort();
  const choose = (name: string): void => navigate(rangeHref('/errors', { ...(name && { service: name }), ...(filter && { filter }), ...(outcome && { outcome }) }), { replace: true });
  const goingOn = groups.filter((g) => all && !hasStopped(g, all));
  const [fresh, back] = ['new', 'returned'].map((state) => goingOn.filter((g) => g.state === state).length);
  const stopped = groups.filter(isFresh).length - fresh - back;
  return (
    <div class="page-head">
      {isTab ? <h2 class="sr-only">Errors</h2> : <h1>Errors</h1>}
      <p class="errors-sum">
        {all && <CountedTime of={{ start: all.countedFrom ?? all.start, end: all.end }} />}
        {all && spans > 0 && <span class="quiet"><GroupCount n={spans} all={all}>{plural(spans, 'span')}</GroupCount> in {plural(groups.length, 'group')}</span>}
        {fresh > 0 && <span class="bad">{fresh} new</span>}
        {back > 0 && <span class="errors-returned">{back} returned</span>}
        {stopped > 0 && <span class="quiet">{stopped} came and went</span>}
        <Estimated from={all?.estimatedSpans && all.spans} />
      </p>
      <Segmented<string> label="Outcome" value={outcome ?? ''} onChange={(to) => setQuery({ outcome: to })} choices={[{ value: '', label: 'Failed' }, ...outcomeChoices]} />
      {!isTab && (
        <select class="select" aria-label="Service" value={service} onChange={(e) => choose(e.currentTarget.value)}>
          <option value="">All services</option>
          {services.map((s) => <option key={s} value={s}>{s}</option>)}
        </select>
      )}
      <input ref={box} type="search" class="select" aria-label="Filter the errors" placeholder="Filter: type, message, location…" dir="auto" value={filter}
        onInput={(e) => setQuery({ filter: e.currentTarget.value })} />
    </div>
  );
}

/** The error status of every span is visible, but not the codes and exceptions that also decide how it has ended. */
function NoErrors({ children }: { children: ComponentChildren }) {
  const outcome = useOutcome();
  return (
    <>
      <h2>No {visible && 'visible '}{outcome ? `${outcome} spans` : 'errors'}</h2>
      <p class="quiet">{visible ? hiddenWords(outcome ? 'Refusals and cancellations' : 'Errors without the error status', visible) : children}</p>
    </>
  );
}

export function GroupList({ all, open, label, range }: { all: ErrorGroups; open: Finding[]; label: string; range: ShownRange }) {
  const filter = useLocation().query.get('filter') ?? '';
  const marks = useDeployments(range);
  const { namespaces } = useContext(ErrorsOf);
  const outcome = useOutcome();
  const [shown, setShown] = useEntryState('groups', batch);
  const failures = useMemo(() => foldEchoes(all.groups, open).filter((f) => [f, ...f.echoes].some((part) => fits(part.group, filter))), [all, open, filter]);
  const rows = useMemo(() => failures.slice(0, shown).map((f) => <FailureRows key={f.group.id} failure={f} all={all} marks={marks} unfolded={!fits(f.group, filter)} />), [failures, shown, marks]);
  const drawn = useGradual(rows, 6);
  if (failures.length === 0) {
    return (
      <section class="panel errors-none" role="status">
        {all.groups.length > 0
          ? <><h2>No group matches the filter</h2><button type="button" class="button" onClick={() => setQuery({ filter: '' })}>Show all {all.groups.length}</button></>
          : <NoErrors>No span{label && <> of <bdi>{label}</bdi></>}{namespaces && <> in <bdi>{namespaces}</bdi></>} {outcome ? `was ${outcome}` : 'failed or recorded an exception'}{all.probes && ', apart from probes'} ({rangeWords(range)}).</NoErrors>}
      </section>
    );
  }
  return (
    <section class="panel">
      <table class="figures errors-list">
        <Columns since="Since" />
        <tbody aria-busy={drawn !== rows}>{drawn}</tbody>
      </table>
      <div class="errors-foot">
        {failures.length > shown && <button type="button" class="button" onClick={() => setShown(shown + batch)}>Show more of {failures.length}</button>}
        <p class="quiet">
          {all.nothingBefore
            ? `There are hardly any spans from ${clockRange(all.beforeStart, all.start)}, so only errors that began well after the first ones are marked as new.`
            : `New: not seen since ${clockTime(all.beforeStart)}. Returned: seen again after a gap of an hour or more.`}
          {all.groups.some((g) => g.storedCount || isEstimate(g)) && ' ≈ Estimated from a sample of traces.'}
          {all.untraced && ` Too few traces were read to tell whether ${plural(all.untraced, 'group')} could be folded.`}
        </p>
      </div>
    </section>
  );
}

function Columns({ since }: { since: string }) {
  return (
    <thead>
      <tr>
        <th scope="col">Error</th><th scope="col" class="wide errors-where">Services and versions</th><th scope="col" class="wide errors-line">Over time</th>
        <th scope="col" class="number errors-count">Spans</th><th scope="col" class="number wide errors-since">{since}</th><th scope="col" class="number wide errors-last">Last</th>
      </tr>
    </thead>
  );
}

const apartWords: Record<Apart, { title: string; reason: string }> = {
  handled: { title: 'Logged in successful requests', reason: 'the service coped with them' },
  probes: { title: 'Failed probes', reason: 'health checks are not requests' },
};

/** Lists groups that are in no total. */
export function ApartList({ of, all, range }: { of: Apart; all: ErrorGroups; range: ShownRange }) {
  const filter = useLocation().query.get('filter') ?? '';
  const marks = useDeployments(range);
  const [shown, setShown] = useEntryState(of, apartAtFirst);
  const groups = (all[of] ?? []).filter((g) => fits(g, filter));
  const cut = of === 'handled' && all.handledCut && <p class="quiet">{all.handledCut}</p>;
  if (groups.length === 0) return cut || null;
  return (
    <section class="panel" aria-label={apartWords[of].title}>
      <div class="panel-head"><h2>{apartWords[of].title}</h2><p class="quiet">These are in no total, because {apartWords[of].reason}.</p></div>
      <table class="figures errors-list">
        <Columns since="First" />
        <tbody>
          {groups.slice(0, shown).map((g) => <OriginRow key={g.id} failure={{ group: g, count: g.count, echoes: [], elsewhere: [] }} all={all} marks={marks} apart={of} />)}
        </tbody>
      </table>
      {groups.length > shown && <div class="errors-foot"><button type="button" class="button" onClick={() => setShown(shown + batch)}>Show more of {groups.length}</button></div>}
      {cut && <div class="errors-foot">{cut}</div>}
    </section>
  );
}
