import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { getFrequentValues } from '../../api/summaries';
import { announce } from '../../state/announce';
import { useShortcuts } from '../../state/keyboard';
import { refresh } from '../../state/range';
import { navigate } from '../../state/router';
import { useStore } from '../../state/store';
import { hidesOwnService } from '../../components/tenant';
import { Banner, IncompleteBanner } from '../../components/banner';
import { Message } from '../../components/message';
import { NoSpansYet } from '../../components/no-spans';
import { countedQuery, excluding, keeping, searchOfPasted } from '../../model/browse';
import { present } from '../../model/clock';
import { roundDuration } from '../../model/durations';
import { formatDuration, groupDigits, plural } from '../../model/format';
import { ahead, arrange, type Area } from '../../model/results';
import type { SearchAddress } from '../../model/search-address';
import { checkForm, rangeWords, type SearchForm } from '../../model/search-form';
import { Browse } from './browse';
import { NothingFound, useNoSpans } from './empty';
import { FoundAs } from './found-as';
import { Head } from './head';
import { TraceRows } from './list';
import { LookFurther } from './look-further';
import { Scatter } from './scatter';
import { Skeleton } from './skeleton';
import { traceHref } from './trace-href';
import type { Found, Search } from './use-search';

interface Props {
  address: SearchAddress;
  search: Search;
  /** The auto-refresh interval in seconds. 0 disables it. */
  every: number;
  setEvery: (seconds: number) => void;
  onView: (view: Pick<SearchAddress, 'sort' | 'scale'>) => void;
  onSearch: (form: SearchForm) => void;
  /** Returns the URL of this search with some fields changed. */
  link: (change: Partial<SearchForm>) => string;
}

export function Results({ address, search, every, setEvery, onView, onSearch, link }: Props) {
  const { running, current, preview, error, again } = search;
  const found = search.found?.value ?? null;
  const [selected, setSelected] = useState<{ of: string; area: Area } | null>(null);
  const [pointed, setPointed] = useState<string | null>(null);
  // A selected area applies only to the search in which it was drawn, including refreshes of that search.
  const area = selected && selected.of === found?.key ? selected.area : null;
  const setArea = (a: Area | null) => setSelected(a && found ? { of: found.key, area: a } : null);
  const list = found?.list ?? none;
  const byID = address.traceIDs.length > 0;
  const sort = byID || !found ? address.sort : found.sort;
  const shown = useMemo(() => arrange(list, sort, area), [list, sort, area]);
  const hidesOwn = useStore(hidesOwnService);
  const noSpans = useNoSpans(preview ? null : found, byID);
  // If pasted text identifies a trace and matches nothing else, open that trace.
  const named = !preview && found?.pasted?.traceId && list.length === 1 ? list[0] : null;
  useLayoutEffect(() => {
    if (named && current) navigate(traceHref(named), { replace: true });
  }, [named, current]);
  const early = useMemo(() => (found ? ahead(list, found.at) : null), [list, found]);
  const slowest = useMemo(() => Math.max(1, ...list.map((s) => s.duration)), [list]);

  useShortcuts('Results', [
    { keys: ['r'], what: 'Search again', run: refresh },
    { keys: ['o'], what: 'Newest or slowest first', run: () => onView({ ...address, sort: address.sort === 'newest' ? 'slowest' : 'newest' }) },
    { keys: ['Escape'], what: 'Clear the selection', run: () => setArea(null), when: () => area !== null },
  ]);
  useRefresh(every, running);
  const announced = useRef(0);
  useEffect(() => {
    if (!found || !current || announced.current === found.at) return;
    if (preview) return announce(`${plural(found.list.length, 'trace')} so far`);
    announced.current = found.at;
    announce(found.list.length === 0 ? 'No traces found' : `${plural(found.list.length, 'trace')} found`);
  }, [found, current, preview]);

  if (!search.valid) {
    const { errors } = checkForm(address.form, present());
    return <section class="results"><Message title="The search is invalid">{errors?.start ?? errors?.end ?? 'Correct the errors shown in the form.'}</Message></section>;
  }
  if (error && !current) {
    return (
      <section class="results">
        <IncompleteBanner of={error.incomplete} />
        <Message title="The search failed" tone="error">
          {error.message}
          <div class="actions"><button type="button" class="button" onClick={again}>Try again</button></div>
        </Message>
      </section>
    );
  }
  const further = search.further && `Nothing in the range (${rangeWords(address.form)}). Extending the search: ${rangeWords({ ...address.form, ...search.further })}…`;
  if (!found || named || (further && !current)) return <Skeleton status={further} />;
  if (noSpans && !error) {
    return (
      <section class="results" aria-label="Results" aria-busy={running}>
        <NoSpansYet again={refresh} />
        {(list.length > 0 || hidesOwn) && <p class="own-traces">So far there are only <a href={link({ service: 'clew' })}>Clew’s own traces</a>.</p>}
      </section>
    );
  }

  const use = () => {
    if (!area) return;
    onSearch({
      ...found.form, lookback: 'custom',
      start: Number(area.from / 1000n), end: (Number(area.to / 1_000_000n) + 1) * 1000,
      minDuration: roundDuration(Math.max(0, area.shortest), 'floor'), maxDuration: roundDuration(area.longest, 'ceil'),
    });
  };
  const isWorthMore = !found.pasted || list.length >= worthAPlot;
  // The counts cost more than the list, so the auto-refresh repeats them only once a minute.
  const countedAt = every ? Math.floor(found.at / 60_000) : found.at;
  const stale = !current || (running && every === 0 && !preview);
  return (
    <section class={`results ${stale ? 'stale' : ''}`} aria-label="Results" aria-busy={running}>
      {running && <div class="progress" />}
      <IncompleteBanner of={search.found!.incomplete} onRetry={again} />
      {preview && error && <Banner onRetry={again}><strong>The search for older traces failed.</strong> {error.message}</Banner>}
      {found.missing.length > 0 && (
        <Banner><strong>{found.missing.length === 1 ? 'One trace is not stored here:' : `${found.missing.length} traces are not stored here:`}</strong> {found.missing.join(', ')}</Banner>
      )}
      {early && (
        <Banner>
          <strong>{early.traces === 1 ? 'One trace begins' : `${groupDigits(early.traces)} traces begin up to`} {formatDuration(early.most)} ahead of now.</strong>{' '}
          The clock of {early.service || 'some senders'} runs ahead.
        </Banner>
      )}
      <Head address={address} found={found} shown={shown.length} area={area} every={every} setEvery={setEvery} onView={onView} link={link}
        unfinished={preview ? `so far${running ? ', searching older ones…' : ''}` : ''} onUse={use} onClear={() => setArea(null)} />
      <FoundAs found={found} />
      {list.length > 0 && !preview && <LookFurther found={found} link={link} />}
      {list.length === 0
        ? <NothingFound found={found} byID={byID} link={link} />
        : (
          <div class="results-body">
            {!byID && isWorthMore && <BrowseSearch found={found} version={preview ? '' : String(countedAt)} isStale={!current} link={link} />}
            <div class="results-traces">
              {isWorthMore && (
                <Scatter list={list} area={area} onArea={setArea} scale={address.scale} onScale={(scale) => onView({ ...address, scale })}
                  pointed={pointed} onPoint={setPointed} spans={address.spans} service={found.form.service} />
              )}
              <TraceRows key={found.key} list={shown} slowest={slowest} spans={address.spans} pointed={pointed} onPoint={setPointed} />
            </div>
          </div>
        )}
    </section>
  );
}

function BrowseSearch({ found, link, ...state }: Pick<Props, 'link'> & { found: Found; version: string; isStale: boolean }) {
  const form = found.pasted ? searchOfPasted({ ...found.form, ...found.pasted.covered }, found.traceQL) : found.form;
  const linkOf = (narrow: string): string => link({ ...form, narrow });
  const counted = { ...form, q: found.implied ?? form.q };
  return (
    <Browse {...state} q={form.narrow} linkOf={linkOf}
      only={(condition) => linkOf(keeping(form.narrow, condition))} except={(condition) => linkOf(excluding(form.narrow, condition))}
      request={JSON.stringify(counted)} get={(signal) => getFrequentValues(countedQuery(counted, found), signal)} />
  );
}

const none: never[] = [];

/** If pasted text matches fewer traces than this, the plot and the frequent values are hidden. */
const worthAPlot = 5;

/** Repeats the search `every` seconds after the last one, unless the tab is hidden. */
function useRefresh(every: number, running: boolean): void {
  useEffect(() => {
    if (!every || running) return;
    let timer = 0;
    const plan = () => {
      clearTimeout(timer);
      if (!document.hidden) timer = window.setTimeout(refresh, every * 1000);
    };
    plan();
    document.addEventListener('visibilitychange', plan);
    return () => {
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', plan);
    };
  }, [every, running]);
}
