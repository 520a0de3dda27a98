import { useEffect, useState } from 'preact/hooks';
import { DifferencesPanel } from './differences';
import { GroupsPanel } from './groups';
import { HeatPanel } from './heat-panel';
import { MatchesPanel, useMatches } from './matches';
import { MetricsPanel, type Drawn } from './metrics';
import type { Scene } from './scene';
import { useLive } from './use-live';
import { isBusy, useLatest } from './use-latest';
import type { Answer } from '../../api/http';
import { getHeat, getSeries, getTotals, lacksOf } from '../../api/span-metrics';
import { useDeployments } from '../../api/versions';
import { hasZeros, withZeroRatios } from '../../model/series';
import { measureQuery, readMeasure } from '../../model/traceql-measure';
import { conditionsOf, plainValue, readComparison } from '../../model/traceql-query';

/** Milliseconds. */
const heatFirst = 300;

/** Returns the service that the query filters on, if any. Only that service's deployments are marked. */
function serviceOf(spans: string): string | undefined {
  const c = (conditionsOf(spans) ?? []).map(readComparison).find((c) => c?.operator === '=' && /^(resource)?\.service\.name$/.test(c.field));
  return c ? plainValue(c.value) : undefined;
}

/** The result panels. They send their requests in parallel, and each renders as soon as its data arrives. */
export const Results = ({ scene }: { scene: Scene }) => (scene.parts.metrics ? <OfMetrics scene={scene} /> : <OfSpans scene={scene} />);

function OfSpans({ scene }: { scene: Scene }) {
  const { parts: { spans }, range, columns } = scene;
  const heat = useLatest(`explore heat ${range.name} ${spans}`, range.version, (signal) => getHeat(spans, columns, scene.counting, signal));
  const matches = useMatches(scene);
  const marks = useDeployments(range, serviceOf(spans));
  useLive(scene.live, isBusy(heat) || isBusy(matches));
  // The heatmap renders first, unless it takes too long.
  const [all, setAll] = useState(false);
  const loading = heat.state === 'loading';
  useEffect(() => {
    const timer = setTimeout(() => setAll(true), loading ? heatFirst : 0);
    return () => clearTimeout(timer);
  }, [loading]);
  const counted = heat.state === 'loaded' && !heat.outdated ? heat.answer.value : null;
  return (
    <div class={`explore-panels ${scene.selection ? 'explore-ranked' : ''}`} aria-busy={!all}>
      <HeatPanel scene={scene} of={heat} marks={marks} />
      <DifferencesPanel scene={scene} heat={counted} />
      {all && <GroupsPanel scene={scene} marks={marks} estimatedFrom={counted?.estimatedFrom} />}
      {all && <MatchesPanel scene={scene} of={matches} />}
    </div>
  );
}

async function getDrawn({ query, columns, counting }: Scene, signal: AbortSignal): Promise<Answer<Drawn>> {
  const measured = readMeasure(query);
  const [steps, { sampled }, totals, spans] = await Promise.all([
    getSeries(query, columns, signal),
    counting,
    // The distinct values of the steps cannot be added up.
    measured?.measure === 'distinct' ? getTotals(query, columns, signal) : undefined,
    measured?.measure === 'errors' && measured.by ? getSeries(measureQuery({ ...measured, measure: 'rate' }), columns, signal) : undefined,
  ]);
  const { cut, incomplete } = lacksOf([steps, totals ?? steps, spans ?? steps]);
  let { series } = steps.value;
  // Where a limit has cut a series, its values are unknown, and not 0.
  if (spans && !cut) series = withZeroRatios(series, spans.value.series);
  else if (hasZeros(query) && !cut) series = series.map((s) => ({ ...s, values: s.values.map((v) => v ?? 0) }));
  const inexact = totals?.value.inexact ?? steps.value.inexact;
  return { value: { series, cut, inexact, query, columns, sampled, totals: totals?.value.series }, incomplete };
}

function OfMetrics({ scene }: { scene: Scene }) {
  const { query, parts, range } = scene;
  const series = useLatest(`explore series ${range.name} ${query}`, range.version, (signal) => getDrawn(scene, signal));
  const marks = useDeployments(range, serviceOf(parts.spans));
  useLive(scene.live, isBusy(series));
  return (
    <>
      <MetricsPanel scene={scene} of={series} marks={marks} />
      {parts.spans && <Counted scene={{ ...scene, selection: null }} />}
    </>
  );
}

/** Lists the spans behind a metrics chart. */
const Counted = ({ scene }: { scene: Scene }) => <MatchesPanel scene={scene} of={useMatches(scene)} />;
