import { useRef } from 'preact/hooks';
import { selectBox } from './address';
import { Heatmap } from './heatmap';
import { Cut, Panel } from './panel';
import { countedOf, type Scene } from './scene';
import type { Latest } from './use-latest';
import type { HeatAnswer } from '../../api/span-metrics';
import type { Deployment } from '../../api/versions';
import { alertHref, AlertLink } from '../../components/alert-link';
import { Answered } from '../../components/answered';
import { Count } from '../../components/doors';
import { Estimated } from '../../components/estimated';
import { useSize } from '../../components/use-size';
import { groupDigits, plural } from '../../model/format';
import { selectionOf } from '../../model/selection';
import { rangeWords } from '../../model/time-range';

export function HeatPanel({ scene, of, marks }: { scene: Scene; of: Latest<HeatAnswer>; marks: Deployment[] }) {
  // The width is measured while the request runs, so that the heatmap can be drawn as soon as it arrives.
  const room = useRef<HTMLDivElement>(null);
  const { width } = useSize(room);
  const shown = of.state === 'loaded' ? of.answer : null;
  const head = shown && (
    <p class="quiet explore-aside">
      <Count n={shown.value.heat.total} of={countedOf(scene, shown.value.heat.columns)}>{plural(shown.value.heat.total, 'span')}</Count>
      {!shown.incomplete && !shown.value.cut && !shown.value.estimatedFrom && shown.value.heat.total > 1 && ', all counted'}
      {shown.value.heat.totalFailed > 0 && <> · <Count class="bad" n={shown.value.heat.totalFailed} of={{ ...countedOf(scene, shown.value.heat.columns), failed: true }}>{groupDigits(shown.value.heat.totalFailed)} failed</Count></>}
      {shown.value.estimatedFrom && <> · <Estimated from={shown.value.estimatedFrom} /></>}
    </p>
  );
  return (
    <Panel name="heat" title="Time and duration of every matching span" head={<>{head}{shown && <AlertLink to={alertHref({ of: 'spans', q: scene.parts.spans }, 'p95')} what="the matching spans" />}</>} of={of}>
      <div ref={room} class="heat-room" />
      <Answered of={of} what="the heatmap">
        {({ heat, cut }) => (
          <>
            <Cut why={cut} />
            {heat.total > 0
              ? <Heatmap heat={heat} width={width} marks={marks} selection={scene.selection} onBox={(b) => selectBox(selectionOf(heat, b), heat.columns, scene.range)} />
              : (
                <p class="explore-nothing">
                  <strong>No span matches.</strong> The time range is {scene.range.lookback && 'the '}{rangeWords(scene.range)}.
                  {scene.query ? ' Remove a filter or widen the time range. Types matter: "200" is not 200.' : ' Widen the time range.'}
                </p>
              )}
          </>
        )}
      </Answered>
    </Panel>
  );
}
