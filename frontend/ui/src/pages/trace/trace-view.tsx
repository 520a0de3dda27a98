import { useCallback, useEffect, useMemo, useRef } from 'preact/hooks';
import { getLinkPatterns } from '../../api/links';
import { useCached } from '../../api/use-cached';
import { useShortcuts } from '../../state/keyboard';
import { setQuery, useLocation } from '../../state/router';
import { useTraceColors } from '../../components/service-colors';
import { Splitter } from '../../components/splitter';
import { Tabs, type Tab } from '../../components/tabs';
import { useRemembered } from '../../components/use-remembered';
import { useTitle } from '../../components/use-title';
import { alignClocks, wrongClocks } from '../../model/clocks';
import { failureOrigin } from '../../model/failure';
import { groupDigits } from '../../model/format';
import type { LinkPatterns } from '../../model/link-patterns';
import { countRecords } from '../../model/records';
import { hiddenRepeats } from '../../model/repeats';
import { matchingRows, reveal, visibleSpans } from '../../model/rows';
import { headingOf } from '../../model/trace';
import type { Shown } from './address';
import { analyse } from './analysis';
import { DetailPanel } from './detail/panel';
import { FindBar } from './find-bar';
import { FlameGraph } from './flame/flame-graph';
import { LazyTab } from '../../components/lazy-tab';
import { ConversationView, useModels } from './models';
import type { Source } from './source';
import { Timeline } from './timeline/timeline';
import { TraceHeader, WarningList } from './trace-header';
import { useFind } from './use-find';
import { useShown } from './use-shown';

const allTabs: Tab<Shown['view']>[] = [
  { id: 'timeline', label: 'Timeline' },
  { id: 'flame', label: 'Flame graph' },
  { id: 'table', label: 'Table' },
  { id: 'json', label: 'JSON' },
  { id: 'related', label: 'Related' },
  { id: 'conversation', label: 'Conversation' },
];

const otherViews = () => import('./other-views');

const noPatterns: LinkPatterns = { trace: [], span: [] };

/** Shows a trace that has at least one span. It owns the selection, find and collapse state, which all tabs share
 * and the URL stores. */
export function TraceView({ source }: { source: Source }) {
  const sent = useMemo(() => analyse(source.traces), [source.traces]);
  const clocks = useMemo(() => wrongClocks(sent.t), [sent]);
  const aligned = useLocation().query.get('clocks') === 'aligned' && clocks.length > 0;
  const timed = useMemo(() => (aligned ? analyse(alignClocks(source.traces, clocks)) : sent), [sent, aligned]);
  const models = useModels(source, sent.t);
  const analysis = useMemo(() => (models.notes ? { ...timed, notes: models.notes } : timed), [timed, models.notes]);
  const tabs = allTabs.filter((tab) => tab.id !== 'conversation' || models.present);
  const records = useMemo(() => countRecords(sent.t), [sent]);
  const hasLogs = records > 0 || !source.file; // without records, the tab says how to get them
  if (hasLogs) tabs.push({ id: 'logs', label: records > 0 ? `Logs (${groupDigits(records)})` : 'Logs' });
  const { t } = analysis;
  useTraceColors(t.services);
  const { shown, show, noteTop, write, visit } = useShown(t);
  const { folded, open } = shown;
  const view = tabs.some((tab) => tab.id === shown.view) ? shown.view : 'timeline';
  const selected = Math.max(0, shown.selected);
  const [panelWidth, setPanelWidth] = useRemembered('panel', 440);
  const find = useFind(t, shown.find, (text) => show({ find: text }));
  const input = useRef<HTMLInputElement>(null);
  const body = useRef<HTMLDivElement>(null);

  // Link patterns are optional, so a failure to load them is not reported.
  const links = useCached('links', source.id, getLinkPatterns);
  const patterns = links.state === 'loaded' ? links.answer.value : noPatterns;

  const heading = useMemo(() => headingOf(t), [t]);
  useTitle(`${heading.service}: ${heading.operation}`);

  const filtered = shown.only && find.found.length > 0;
  const rows = useMemo(
    () => (filtered ? matchingRows(t, find.found) : visibleSpans(t, folded, hiddenRepeats(t, analysis.repeats, shown.repeats, [selected, ...find.found]))),
    [t, folded, filtered, find.found, shown.repeats, selected]);

  const select = useCallback((i: number, panel?: boolean) => show((s) => ({ folded: reveal(t, s.folded, i), selected: i, open: panel ?? s.open })), [t]);
  const details = (i: number): void => select(i, true);
  const showErrors = (): void => {
    show({ find: 'error=true' });
    details(failureOrigin(t));
  };

  const position = useMemo(() => find.found.indexOf(selected), [find.found, selected]);
  const step = (by: 1 | -1): void => {
    const { found } = find;
    if (found.length === 0) return;
    const next = by > 0 ? found.find((i) => i > selected) : found.findLast((i) => i < selected);
    select(next ?? found[by > 0 ? 0 : found.length - 1]);
  };

  // New find results select the first match, unless the URL also names a span. A link to a single span opens its
  // details.
  const settled = useMemo(() => ({ find: shown.selected >= 0 ? shown.find : null }), [visit]);
  useEffect(() => {
    const { found } = find;
    if (find.text !== settled.find) settled.find = null;
    if (found.length === 0 || find.marked?.[selected] || settled.find !== null) return;
    select(found[0], found.length === 1 && t.spans[found[0]].spanId === find.text.trim().toLowerCase() ? true : undefined);
  }, [find.found]);

  const setView = (v: Shown['view']): void => {
    if (v !== view) show({ view: v, top: -1 });
    write();
  };
  const align = (on: boolean): void => {
    write();
    setQuery({ clocks: on ? 'aligned' : '', zoom: '' });
  };
  const leaveFind = (): void => {
    input.current?.blur();
    body.current?.querySelector<HTMLElement>('[data-rest]')?.focus();
  };
  useShortcuts('Trace', [
    { keys: ['/'], what: 'Find in the trace', run: () => input.current?.select() },
    { keys: ['n'], what: 'Next match', run: () => step(1) },
    { keys: ['Shift+N'], what: 'Previous match', run: () => step(-1) },
    { keys: ['1', '2', '3', '4', '5'], what: 'Timeline, flame graph, table, JSON, related traces', run: (key) => setView(tabs[Number(key) - 1].id) },
    ...(models.present ? [{ keys: ['6'], what: 'Conversation', run: () => setView('conversation') }] : []),
    ...(hasLogs ? [{ keys: ['7'], what: 'Logs', run: () => setView('logs') }] : []),
    { keys: ['Escape'], what: 'Close the details', run: () => show({ open: false }) },
  ]);

  // Memoized, so that zooming does not render these again.
  const head = useMemo(() => (
    <>
      <TraceHeader source={source} models={models.transcript} analysis={analysis} patterns={patterns.trace} clocks={clocks} aligned={aligned} onAlign={align}
        onErrors={showErrors} onWarnings={() => show((s) => ({ warnings: !s.warnings }))} />
      {shown.warnings && <WarningList analysis={analysis} onSpan={details} />}
    </>
  ), [analysis, patterns, shown.warnings]);
  const panel = useMemo(() => open && (
    <DetailPanel source={source} analysis={analysis} span={selected} width={panelWidth} patterns={patterns.span}
      clock={aligned ? clocks.find((c) => c.resources.includes(t.resource[selected])) : undefined}
      filter={shown.filter} onFilter={(filter) => show({ filter })} onSpan={details} onClose={() => { show({ open: false }); leaveFind(); }} />
  ), [analysis, open, selected, panelWidth, patterns, shown.filter]);

  return (
    <div class="trace">
      {head}
      <div class="trace-bar">
        <Tabs label="Views of the trace" tabs={tabs} value={view} onChange={setView} />
        <FindBar find={find} input={input} position={position} only={shown.only} onOnly={(only) => show({ only })} onStep={step} onLeave={leaveFind} />
      </div>
      <div ref={body} class="trace-body">
        <div key={visit} class="trace-content" id={`panel-${view}`} role="tabpanel" aria-labelledby={`tab-${view}`}>
          {view === 'timeline' && (
            <Timeline analysis={analysis} rows={rows} folded={folded} repeats={shown.repeats} window={shown.window} show={show} top={shown.top} onTop={noteTop} busy={find.busy}
              filtered={filtered} selected={selected} open={open} select={select} marked={find.marked} />
          )}
          {view === 'flame' && <FlameGraph analysis={analysis} marked={find.marked} focus={shown.focus} onFocus={(focus) => show({ focus })} onSpan={details} />}
          {view === 'table' && (
            <LazyTab load={otherViews}>{(code) => <code.TableView analysis={analysis} marked={find.marked} selected={open ? selected : -1} by={shown.by} sort={shown.sort} show={show} onSpan={details} />}</LazyTab>
          )}
          {view === 'json' && (
            <LazyTab load={otherViews}>{(code) => <code.JSONView source={source} form={shown.form} onForm={(form) => show({ form })} />}</LazyTab>
          )}
          {view === 'related' && (
            <LazyTab load={otherViews}>{(code) => <code.RelatedView source={source} t={t} reach={shown.reach} onReach={(reach) => show({ reach })} onSpan={details} />}</LazyTab>
          )}
          {view === 'conversation' && <ConversationView models={models} t={t} onSpan={details} />}
          {view === 'logs' && (
            <LazyTab load={otherViews}>{(code) => <code.LogsView source={source} t={t} filter={shown.logFilter} severity={shown.severity} show={show} onSpan={details} />}</LazyTab>
          )}
        </div>
        {open && <Splitter label="Width of the details" side="right" value={panelWidth} min={300} max={900} onChange={setPanelWidth} />}
        {panel}
      </div>
    </div>
  );
}
