import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import { change, clearSelection, select } from './address';
import { Cut, focusPanel, Panel } from './panel';
import type { Scene } from './scene';
import { getDifferences, type Difference, type Differences, type DifferentValue } from '../../api/span-differences';
import type { HeatAnswer } from '../../api/span-metrics';
import { useCached } from '../../api/use-cached';
import { setQuery } from '../../state/router';
import { Answered } from '../../components/answered';
import { Estimated } from '../../components/estimated';
import { IconButton } from '../../components/icon-button';
import { useGradual } from '../../components/use-gradual';
import { formatShare, groupDigits, plural } from '../../model/format';
import { slowBound } from '../../model/heatmap';
import { failedSpans, selectionWords, slowerThan, type Selection } from '../../model/selection';
import { readComparison, shortField, without } from '../../model/traceql-query';

/** Attributes with a lower score, or beyond the first few, are shown only on request. */
const leastScore = 0.1;
const mostShown = 8;

/** With fewer spans than this, differences are often random. */
const minSpans = 10;

/** The panel "Compare attributes", which compares the selection with the other matching spans. heat is null
 * until it has loaded. */
export function DifferencesPanel({ scene, heat }: { scene: Scene; heat: HeatAnswer | null }) {
  const { selection, parts: { spans }, range, columns } = scene;
  const answer = useCached(`explore differences ${range.name} ${JSON.stringify(selection)} ${spans}`, scene.slowVersion,
    async (signal) => (selection ? getDifferences(spans, selection, columns, signal) : { value: null, incomplete: null }));
  const slow = heat && slowBound(heat.heat);
  const choice = (words: string, s: Selection | null) => {
    const pressed = s !== null && JSON.stringify(s) === JSON.stringify(selection);
    return <button type="button" class="pill" aria-pressed={pressed} disabled={!s} onClick={() => (pressed ? clearSelection() : select(s!))}>{words}</button>;
  };
  const head = (
    <div class="explore-aside explore-choices">
      {choice('Failed spans', !heat || heat.heat.totalFailed === 0 ? null : failedSpans(heat.failures))}
      {choice('Slowest spans', slow ? slowerThan(slow) : null)}
    </div>
  );
  return (
    <Panel name="differences" title="Compare attributes" head={head} of={answer}>
      {selection ? (
        <>
          <div class="different-selection">
            <p>Selected: <b>{selectionWords(selection)}</b></p>
            <IconButton icon="close" label="Clear the selection" onClick={() => { focusPanel('differences'); clearSelection(); }} />
          </div>
          <Answered of={answer} what="the differences">
            {(d) => d && <><Cut why={answer.state === 'loaded' && !answer.answer.incomplete ? d.incomplete ?? '' : ''} /><Ranking scene={scene} of={d} /></>}
          </Answered>
        </>
      ) : (
        <p class="explore-nothing">
          <strong>Drag a box in the heatmap,</strong>
          or select the failed or slowest spans. Clew then ranks the attributes by how much the selection differs from the other spans.
        </p>
      )}
    </Panel>
  );
}

function Ranking({ scene, of }: { scene: Scene; of: Differences }) {
  if (of.selected === 0) return <p class="explore-note">No matching span is in the selection.</p>;
  if (of.rest === 0) return <p class="explore-note">All {plural(of.selected, 'span')} are selected, so there are no others to compare them with.</p>;
  const stored = of.stored ?? of;
  const all = of.attributes.filter((a) => a.values.length > 0);
  const first = all.filter((a) => !a.restates && a.score >= leastScore).slice(0, mostShown);
  const others = all.filter((a) => !first.includes(a));
  return (
    <>
      <p class="different-legend quiet">
        <span><span class="swatch selected" />{groupDigits(of.selected)} selected</span>
        <span><span class="swatch" />{plural(of.rest, 'other')}</span>
        <Estimated from={of.stored && stored.selected + stored.rest} />
        <span>Click a bar to filter by its value.</span>
      </p>
      {Math.min(stored.selected, stored.rest) < minSpans && <p class="explore-note quiet">With so few spans, a difference may be random.</p>}
      {first.length === 0 && (
        <p class="explore-note">
          No attribute {others.some((a) => !a.restates) && 'clearly '}distinguishes {of.incomplete ? 'the spans that could be read' : 'these spans'}.
          {of.skipped?.length ? <> These have too many values to be compared: <bdi>{of.skipped.map(shortField).join(', ')}</bdi>.</> : null}
          {' '}The cause may be downstream: open one of their traces.
        </p>
      )}
      <Attributes scene={scene} of={scene.all ? [...first, ...others] : first} />
      {scene.all && of.more ? <p class="explore-note quiet">{plural(of.more, 'attribute')} that differ less are left out.</p> : null}
      {others.length > 0 && (
        <p class="explore-note different-more">
          <button type="button" class="explore-link" aria-expanded={scene.all} onClick={() => setQuery({ all: scene.all ? '' : '1' })}>
            {scene.all ? 'Show fewer attributes' : `Show ${plural(others.length, 'more attribute')}`}
          </button>
        </p>
      )}
    </>
  );
}

function Attributes({ scene, of }: { scene: Scene; of: Difference[] }) {
  // Preact skips cached elements when it renders again.
  const made = useMemo(() => new WeakMap<Difference, VNode>(), [scene.query]);
  const item = (a: Difference): VNode => made.get(a) ?? made.set(a, <Attribute key={a.attribute} scene={scene} of={a} />).get(a)!;
  const items = of.map(item);
  const drawn = useGradual(items, 4);
  return <ol class="different-list" aria-busy={drawn !== items}>{drawn}</ol>;
}

function Attribute({ scene, of }: { scene: Scene; of: Difference }) {
  const name = shortField(of.attribute);
  const field = of.ranges ? undefined : readComparison(of.values[0].condition)?.field;
  // The number 200 and the text "200" are different values.
  const textOf = (v: DifferentValue): string => (of.values.some((other) => other !== v && other.value === v.value) && readComparison(v.condition)?.value) || v.value || '""';
  const filter = (condition: string): void => {
    focusPanel('differences');
    scene.filter(condition);
  };
  return (
    <li>
      <div class="different-name">
        <h3 title={of.attribute}><bdi>{name}</bdi></h3>
        {of.restates && <span class="quiet">repeats the selection</span>}
        {field && <button type="button" class="explore-link" aria-label={`Group by ${name}`} onClick={() => change({ by: field })}>Group by</button>}
      </div>
      {of.values.filter((v, i) => (i < 3 && v.selected > v.rest) || i === of.values.length - 1).map((v) => (
        <div class="different-value" key={v.condition}>
          <button type="button" class="different-bar" title={`Only ${v.condition}`} onClick={() => filter(v.condition)}>
            <span class="sr-only">Only {name} </span>
            <bdi>{textOf(v)}</bdi>
            <span class="different-shares" aria-hidden="true"><span style={{ width: `${v.selected * 100}%` }} /><span style={{ width: `${v.rest * 100}%` }} /></span>
            <b>{formatShare(v.selected)}<span class="sr-only"> of the selected,</span></b>
            <span class="quiet">{formatShare(v.rest)}<span class="sr-only"> of the others</span></span>
          </button>
          <IconButton icon="minus" label={`Without ${name} ${textOf(v)}`} onClick={() => filter(without(v.condition))} />
        </div>
      ))}
    </li>
  );
}
