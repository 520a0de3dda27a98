import { useMemo, useRef, useState } from 'preact/hooks';
import { mostRows, rowsAtOnce } from './address';
import { BreakdownLink } from './breakdown-link';
import { Panel } from './panel';
import type { Scene } from './scene';
import { useLatest, type Latest } from './use-latest';
import { getMatches, withFailures, withRequests, type Match } from '../../api/span-matches';
import { href, setQuery } from '../../state/router';
import { serviceColor } from '../../components/service-colors';
import { Answered } from '../../components/answered';
import { Icon } from '../../components/icon';
import { useGradual } from '../../components/use-gradual';
import { present } from '../../model/clock';
import { formatDuration, formatTime, groupDigits } from '../../model/format';
import { narrow } from '../../model/traceql-query';

const orderOf = ({ parts }: Scene): string => (parts.metrics ? '' : parts.tail);

/** Fetches the matching spans, limited to the selection if there is one. */
export function useMatches(scene: Scene): Latest<Match[]> {
  const { selection, parts, range, columns, rows } = scene;
  const spans = selection ? narrow(parts.spans, selection.spanset) : parts.spans;
  const time = { from: Math.max(selection?.from ?? 0, columns.from), to: Math.min(selection?.to ?? Infinity, columns.to) };
  return useLatest(`explore matches ${range.name} ${selection?.from} ${selection?.to} ${rows} ${spans} ${orderOf(scene)}`, range.version, async (signal) => {
    const [found, { overruled }] = await Promise.all([getMatches(spans, orderOf(scene), time, rows, signal), scene.counting]);
    return withRequests(overruled ? await withFailures(found, spans, orderOf(scene), overruled, signal) : found, signal);
  });
}

export function MatchesPanel({ scene, of }: { scene: Scene; of: Latest<Match[]> }) {
  const { live, rows, selection } = scene;
  const [pointed, setPointed] = useState(false);
  // The list is frozen while the pointer is over it, so that rows do not move.
  const held = useRef<Match[] | null>(null);
  if (!live || !pointed || of.outdated) held.current = null;
  else if (of.state === 'loaded') held.current ??= of.answer.value;

  const order = /\border\b/.test(orderOf(scene)) ? 'in query order' : 'newest first';
  const head = <><BreakdownLink scene={scene} /><p class="quiet explore-aside">{held.current ? 'Paused while you hover over the list' : `One per trace, ${order}`}</p></>;
  return (
    <Panel name="matches" title={selection ? 'Spans in the selection' : 'Spans that match'} head={head} of={of}>
      <Answered of={of} what="the spans">
        {(found) => (found.length === 0 ? <p class="explore-note quiet">{live ? 'None yet. They are shown as they arrive.' : 'None.'}</p> : (
          <>
            <div class="figures-frame" onPointerEnter={(e) => setPointed(e.pointerType === 'mouse')} onPointerLeave={() => setPointed(false)}>
              <table class={`figures ${live ? 'match-live' : ''}`}>
                <thead>
                  <tr>
                    <th scope="col">Span</th><th scope="col" class="number">Duration</th><th scope="col" class="explore-wide">Trace</th>
                    <th scope="col" class="number explore-wide">Matching</th><th scope="col" class="number">Start</th>
                  </tr>
                </thead>
                <Rows of={held.current ?? found} />
              </table>
            </div>
            {(found.length >= rows || of.outdated) && (
              <p class="explore-note match-more">
                {rows < mostRows
                  ? <button type="button" class="explore-link" onClick={() => setQuery({ rows: String(Math.min(rows + rowsAtOnce, mostRows)) })}>Show more</button>
                  : <span class="quiet">The list is limited to {mostRows} rows. Drag a box in the heatmap to see others.</span>}
              </p>
            )}
          </>
        ))}
      </Answered>
    </Panel>
  );
}

function Rows({ of }: { of: Match[] }) {
  const rows = useMemo(() => of.map((m) => <Row key={m.traceId} of={m} />), [of]);
  const drawn = useGradual(rows, 13);
  return <tbody aria-busy={drawn !== rows}>{drawn}</tbody>;
}

const timeOf = (ms: number): string => formatTime(BigInt(ms) * 1_000_000n);

function Row({ of: m }: { of: Match }) {
  const start = timeOf(m.start);
  return (
    <tr>
      <th scope="row" class="explore-name">
        <a class="match-span" href={href(`/trace/${m.traceId}`, { span: m.spanId })} title={`${m.service} · ${m.name}${m.message && `: ${m.message}`}`}>
          <span class="swatch" style={{ background: serviceColor(m.service) }} />
          <span class="match-words"><bdi>{m.service}</bdi> <bdi><b>{m.name}</b></bdi></span>
          {m.failed && <span class="match-failed"><Icon name="error" /><span class="sr-only">failed </span><bdi class="explore-wide">{m.message}</bdi></span>}
        </a>
      </th>
      <td class="number">{formatDuration(m.duration)}</td>
      <td class="explore-wide match-root quiet" title={m.root}><bdi>{m.root || 'no root span'}</bdi></td>
      <td class="number explore-wide">{groupDigits(m.matched)} <span class="quiet">of {groupDigits(m.spans)}</span></td>
      <td class="number quiet" title={start}>{start.slice(start.slice(0, 10) === timeOf(present()).slice(0, 10) ? 11 : 5, 19)}</td>
    </tr>
  );
}
