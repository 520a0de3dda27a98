import type { Occurrence, Pattern } from '../../api/breakdown';
import { setQuery } from '../../state/router';
import { formatNumber, formatPercent, formatSeconds } from '../../model/figures';
import { Change, exampleHref, Examples, PathName, type Scene } from './parts';
import { isTelling, largestChanges, type Path } from './tree';

const changesShown = 5;

function select(path: Path): void {
  setQuery({ path: path.key, zoom: '' });
  document.querySelector('.breakdown-sides')?.scrollIntoView({ block: 'nearest' });
}

export const changesOf = (scene: Scene): Path[] => largestChanges(scene.paths, scene.duration, changesShown);

function placeOfChange({ client, change }: Path): string {
  const onTheWay = (client?.selection?.critical ?? 0) - (client?.baseline?.critical ?? 0);
  return onTheWay / change > 0.5 ? 'between the caller and the span' : 'in the span itself';
}

/** Names the call paths that explain the difference between two sides. */
export function Differences({ scene, onSelect = select }: { scene: Scene; onSelect?: (path: Path) => void }) {
  const { selection, baseline } = scene.breakdown;
  const list = changesOf(scene);
  const chance = Math.hypot(...[selection, baseline!].map((side) => (side.margin ?? 0) * side.duration));
  return (
    <section class="panel" aria-label="Call paths that differ">
      <div class="panel-head">
        <h2>Call paths that differ</h2>
        <p class="headline">
          <bdi>{scene.titles.selection}</bdi>: <Change seconds={selection.duration - baseline!.duration} /> per request
          ({formatSeconds(baseline!.duration)} → {formatSeconds(selection.duration)})
          {chance > 0 && `. In this sample, a path may differ by about ${formatSeconds(chance)} by chance`}
        </p>
      </div>
      {list.length === 0 && <p class="nothing">No call path differs by more than 1 % of a request.</p>}
      <ol class="breakdown-changes">
        {list.map((p) => {
          const [now, before] = [p.selection?.calls ?? 0, p.baseline?.calls ?? 0];
          return (
            <li key={p.key}>
              <Change seconds={p.change} />
              <button type="button" class="breakdown-name" title="Select in the flame graph" onClick={() => onSelect(p)}><PathName path={p} alone /></button>
              <span class="quiet">
                {formatSeconds(p.baseline?.critical ?? 0)} → {formatSeconds(p.selection?.critical ?? 0)} {placeOfChange(p)}
                {Math.abs(now - before) > 0.1 * Math.max(now, before) && `, ${formatNumber(before)} → ${formatNumber(now)} calls per request`}
              </span>
              <Examples list={(p.selection ?? p.baseline)!.examples} />
            </li>
          );
        })}
      </ol>
    </section>
  );
}

const kindNames: Record<Pattern['kind'], string> = { loop: 'Loop', retry: 'Retries', sequential: 'Sequential calls', gap: 'Gap' };

/** What it means that a side lacks a pattern. Clew counts a pattern only from a certain size on. */
const absences: Record<Pattern['kind'], string> = {
  loop: 'never 5 or more calls in a row.', retry: 'no retries.', sequential: 'overlapping them would save little.', gap: 'never for a noticeable time.',
};

function occurrenceWords(kind: Pattern['kind'], o: Occurrence): string {
  const [calls, time] = [formatNumber(o.calls ?? 0), formatSeconds(o.time)];
  const what = { loop: `${calls} calls take ${time}`, retry: `${calls} ${calls === '1' ? 'retry costs' : 'retries cost'} ${time}`, sequential: `${time} could be saved at most`, gap: `${time} without a span` }[kind];
  return `${what}, in ${formatPercent(o.share)} of the requests.`;
}

export function Patterns({ scene }: { scene: Scene }) {
  const patterns = scene.breakdown.patterns.filter((p) => isTelling(p, scene.compared, scene.duration));
  if (patterns.length === 0) return null;
  return (
    <section class="panel" aria-label="Patterns">
      <div class="panel-head"><h2>Patterns</h2></div>
      <ul class="breakdown-patterns">
        {patterns.map((p, i) => (
          <li key={i}>
            <button type="button" class="breakdown-name" title="Select in the flame graph" onClick={() => select(scene.paths.find((path) => path.id === p.node || path.client?.id === p.node)!)}>
              <b class="breakdown-operation">{kindNames[p.kind]}</b>
            </button>
            <div>
              <p><bdi>{p.text}</bdi></p>
              {p.statement && <code>{p.statement}</code>}
              {scene.sides.map((side) => {
                const o = p[side];
                return (
                  <p key={side} class="quiet">
                    {scene.compared && <><bdi>{scene.titles[side]}</bdi>: </>}
                    {o ? <>{occurrenceWords(p.kind, o)} <a href={exampleHref(o.example)}>Example</a></> : absences[p.kind]}
                  </p>
                );
              })}
            </div>
          </li>
        ))}
      </ul>
    </section>
  );
}
