import { useEffect, useMemo } from 'preact/hooks';
import { change, goLive, readView, savedOf, savedParams } from './address';
import { Filters } from './filters';
import { MeasurePicker } from './measure-picker';
import { QueryLine } from './query-line';
import { Results } from './results';
import { SavedQueries } from './saved';
import type { Scene } from './scene';
import { getSyntaxError } from '../../api/span-matches';
import { getCounting } from '../../api/totals';
import { useCached } from '../../api/use-cached';
import { refresh, useRange } from '../../state/range';
import { currentLocation, useLocation } from '../../state/router';
import { useStore } from '../../state/store';
import { hidesOwnService } from '../../components/tenant';
import { useTitle } from '../../components/use-title';
import { columnsOf } from '../../model/columns';
import { otherSpans, ownService, usersPart } from '../../model/own-service';
import { spanset } from '../../model/traceql';
import { measureQuery, readMeasure } from '../../model/traceql-measure';
import { narrow, queryParts, tidy, withSpans } from '../../model/traceql-query';

/** The refresh interval of the attribute ranking and the groups in live mode. */
const slowRefreshEvery = 30_000;

export default function Page() {
  // Explore ends exactly at now, so it would lack the newest spans that the previous page has shown.
  useMemo(() => currentLocation().walked || refresh(), []);
  const range = useRange();
  const usual = useStore(hidesOwnService) ? otherSpans : '';
  const view = readView(useLocation().query, usual);
  const { query } = view;
  const live = view.live && range.lookback !== '';
  const measured = useMemo(() => readMeasure(query), [query]);
  // An error ratio names its spans twice.
  const ratio = measured?.measure === 'errors' ? measured : undefined;
  const parts = useMemo(() => (ratio ? { spans: ratio.spans, tail: '', metrics: true } : queryParts(query)), [query, ratio]);
  const columns = useMemo(() => columnsOf(range), [range]);
  const added = usersPart(query);
  useTitle(added ? `Explore ${added.slice(0, 80)}` : 'Explore');

  const checked = useCached(`explore mistake ${query}`, '', (signal) => getSyntaxError(query, parts.metrics, signal));
  const mistake = checked.state === 'loaded' ? checked.answer.value : null;
  const right = checked.state === 'loaded' && !mistake;
  const saved = savedOf(view);
  useEffect(() => {
    if (right && added) import('./saved/history').then((code) => code.remember({ query: added, ...saved }), () => undefined); // the page works without it
  }, [query, right, saved.groupBy, saved.selection]);

  const show = (q: string, more?: Record<string, string>): void => change({ ...more, q: (q || spanset()) === (usual || spanset()) ? '' : q || spanset(), rows: '' });
  const showSpans = (spans: string): void => show(ratio ? measureQuery({ ...ratio, spans }) : withSpans(parts, spans));
  const showFilters = (spans: string): void => showSpans(added !== query && !spans.includes(`"${ownService}"`) ? narrow(otherSpans, spans) : spans);
  // The position of a mistake is one in the whole query.
  const text = mistake ? query : added;
  const run = (q: string, more?: Record<string, string>): void => {
    refresh();
    show(q === text ? query : q || usual, more);
  };
  const slowVersion = live ? String(Math.floor(range.to / slowRefreshEvery)) : range.version;
  const counting = useMemo(() => getCounting(columns), [range.name, slowVersion]);
  const scene: Scene = {
    ...view, live, parts, range, columns, slowVersion, counting,
    filter: (condition) => showSpans(narrow(parts.spans, spanset(condition))),
  };
  return (
    <div class="explore">
      <h1 class="sr-only">Explore</h1>
      <QueryLine query={text} mistake={mistake} time={columns} onRun={run}>
        {(typed, type) => (
          <>
            <SavedQueries view={{ query: typed.trim(), ...saved }} selectsTime={Boolean(view.selection?.from ?? view.selection?.to)}
              onPick={(picked) => { type(tidy(picked.query)); run(tidy(picked.query), savedParams(picked)); }} />
            <button type="button" class="button explore-live" aria-pressed={live} title="Show new matches as they arrive"
              onClick={() => (live ? change({ live: '' }) : goLive(range))}>Live</button>
          </>
        )}
      </QueryLine>
      {!mistake && (
        <div class="page">
          <Filters scene={scene} onChange={showFilters} tail={measured ? '' : parts.tail} />
          {parts.spans && <MeasurePicker scene={scene} measured={measured} />}
          <Results scene={scene} />
        </div>
      )}
    </div>
  );
}
