import type { SideName } from '../../api/breakdown';
import { rangeHref } from '../../state/range';
import { setQuery } from '../../state/router';
import { Count } from '../../components/doors';
import { Segmented } from '../../components/segmented';
import type { CountedSpans } from '../../model/counted';
import { formatNumber, formatPercent, formatSeconds } from '../../model/figures';
import { plural } from '../../model/format';
import { serviceParams } from '../../model/services';
import { fixedRange } from '../../model/time-range';
import { requestOf } from './address';
import { Flame } from './flame';
import { Examples, operationName, PathName, type Scene } from './parts';
import { callersOf, type Path } from './tree';

/** The flame graphs of all sides, and the details of the selected call path. */
export function Graphs({ scene }: { scene: Scene }) {
  const { view, paths, breakdown } = scene;
  const selected = paths.find((p) => p.key === view.path);
  const sides: SideName[] = breakdown.baseline ? ['selection', 'baseline'] : ['selection'];
  return (
    <section class="panel" aria-label="Flame graph">
      <div class="panel-head">
        <h2>Flame graph</h2>
        <Segmented label="Width of the boxes" value={view.width} onChange={(width) => setQuery({ width: width === 'critical' ? '' : width })} choices={[
          { value: 'critical', label: 'Critical path', what: 'The time that the request waited for each call. Parallel work counts once.' },
          { value: 'own', label: 'All work', what: 'The self time of all calls, including parallel and asynchronous ones.' },
        ]} />
        {paths.some((p) => p.key === view.zoom) && <button type="button" class="button" onClick={() => setQuery({ zoom: '' })}>Zoom out</button>}
        {scene.compared && (
          <p class="quiet next">
            <bdi>{scene.titles.selection}</bdi>: <b class="breakdown-more">more</b> or <b class="breakdown-less">less</b> time on the critical path
          </p>
        )}
      </div>
      <div class="breakdown-sides">
        {sides.map((side) => (
          <div key={side}>
            <h3><bdi>{scene.titles[side]}</bdi>{scene.sides.includes(side) && <>: {formatSeconds(breakdown[side]!.duration)} on average</>}</h3>
            {breakdown[side]?.proxyTime ? <p class="quiet">{formatSeconds(breakdown[side].proxyTime)} of that in proxies and the network between them.</p> : null}
            <Coverage scene={scene} side={side} />
            {scene.sides.includes(side) && <Flame scene={scene} side={side} />}
          </div>
        ))}
      </div>
      <div class={`breakdown-details ${selected ? 'breakdown-selected' : ''}`} role="group" aria-label="Selected call path" aria-live="polite">
        {selected ? <Details scene={scene} path={selected} /> : <p class="quiet">Select a box to see its numbers and example traces. Double-click it to zoom in.</p>}
      </div>
    </section>
  );
}

/** Returns the spans in which the requests of a side begin. */
function requestsOf({ view, breakdown }: Scene, side: SideName): CountedSpans {
  const { start, end, sampled } = breakdown[side]!;
  const asked = requestOf(view, fixedRange(start, end))!;
  const selection = Object.entries(view.selection).filter(([name, value]) => value || name === 'serviceNamespace');
  const duration = `${view.wholeTraces ? 'trace:duration' : 'duration'} ${side === 'selection' ? '>' : '<='}`;
  const having = breakdown.threshold === undefined ? undefined : `{ ${duration} ${Math.round(breakdown.threshold * 1e9)}ns }`;
  return {
    q: (side === 'baseline' && asked.baseline) || asked.q || undefined,
    only: { ...Object.fromEntries(selection), requests: view.wholeTraces ? 'traces' : 'spans', having },
    what: 'requests of the breakdown', about: sampled, unit: view.wholeTraces && !sampled ? 'traces' : undefined, time: { start, end },
  };
}

/** Says which requests a side is made of. */
function Coverage({ scene, side }: { scene: Scene; side: SideName }) {
  const { threshold, maxTraces, maxSpans } = scene.breakdown;
  const of = scene.breakdown[side]!;
  const bound = threshold === undefined ? '' : ` that took ${side === 'selection' ? 'more than' : 'up to'} ${formatSeconds(threshold)}`;
  const read = plural(of.requests, of.weighted ? 'stored request' : 'request');
  const about = formatNumber(Number(of.allRequests.toPrecision(2)));
  const count = <Count n={of.allRequests} of={requestsOf(scene, side)} range={fixedRange(of.start, of.end)}>{of.sampled ? about : read}</Count>;
  const which = of.requests === 0 ? 'No requests' : <>{of.sampled ? `A sample of ${read} out of about` : 'All'} {count}</>;
  const sentences = [
    of.margin && `Shares are accurate to ±${Math.ceil(of.margin * 1000) / 10} percentage points, ${of.searchedInPart ? 'unless the search missed a burst or a rare, long request' : 'with 95 % confidence'}.`,
    of.limit && `Clew reads at most ${of.limit === 'traces' ? plural(maxTraces, 'trace') : plural(maxSpans, 'span')}.`,
    of.searchedInPart && 'Clew searched only a random part of the spans in this time range. Choose a shorter time range to search all of them.',
    of.weighted && `A sampler has kept only some, so these are estimates${of.sampled ? '' : ` for about ${about}`}.`,
    of.skewed && `${plural(of.skewed, 'request')} with clock skew, which moves time from callees to their callers.`,
    of.tooLarge && `${plural(of.tooLarge, 'trace')} left out as too large.`,
    of.partial && `${plural(of.partial, 'trace')} read only in part.`,
  ];
  return <p class="quiet breakdown-coverage">{which}{bound}. {sentences.filter(Boolean).join(' ')}</p>;
}

function Details({ scene, path }: { scene: Scene; path: Path }) {
  const callers = callersOf(path).map(operationName);
  return (
    <>
      <div class="breakdown-details-head">
        <h3><PathName path={path} /></h3>
        {path.children.length > 0 && path.key !== scene.view.zoom && <button type="button" class="button" onClick={() => setQuery({ zoom: path.key })}>Zoom in</button>}
        {!path.other && !path.hasTwin && <a class="button" href={rangeHref('/service', { ...serviceParams({ name: path.service, serviceNamespace: path.serviceNamespace }, 'name'), operation: path.operation })}>Open the operation</a>}
      </div>
      {callers.length > 0 && <p class="quiet">Called by <bdi>{callers.join(' › ')}</bdi></p>}
      {path.other && <p class="quiet">There are too many call paths to show each. This entry has the smaller ones, with all calls below them.</p>}
      {scene.sides.map((side) => {
        const f = path[side];
        const onTheWay = path.client?.[side]?.own;
        return (
          <p key={side}>
            {scene.compared && <b><bdi>{scene.titles[side]}</bdi>: </b>}
            {f ? (
              <>
                {formatNumber(f.calls)} {f.calls === 1 ? 'call' : 'calls'} per request{f.errors ? <>, <span class="bad">{formatPercent(f.errors / f.calls)} failed</span></> : null}.
                Self time {formatSeconds(f.own)}{onTheWay ? `, of which ${formatSeconds(onTheWay)} between the caller and the span` : ''}, waiting {formatSeconds(f.waiting)}. With its calls, {formatPercent(f.share)} of the critical path.
                Examples: <Examples list={f.examples} timed />
              </>
            ) : 'no such calls.'}
          </p>
        );
      })}
    </>
  );
}
