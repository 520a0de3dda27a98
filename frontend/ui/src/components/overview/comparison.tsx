// Compares the charts of a service, an operation or a dependency with an earlier time.
import { getEarlier, type Lines, type Points } from '../../api/services';
import { useCached } from '../../api/use-cached';
import { useRange } from '../../state/range';
import { setQuery, useLocation } from '../../state/router';
import { formatCallsBefore, formatPercent, formatPercentile } from '../../model/figures';
import { capitalized } from '../../model/format';
import type { Health } from '../../model/service-map';
import { callsSelection, type Subject } from '../../model/subject';
import { agoOf, allVersus, earlierSentence, previousSentence, readVersus, versusParam, versusWords } from '../../model/versus';
import { Answered } from '../answered';
import { Segmented } from '../segmented';
import type { ChartLine } from '../time-chart';

type Figures = Health['now'];
export type Measure = Exclude<keyof Lines, 'p50'>;

interface Charted {
  now: Figures;
  lines: Lines;
  linesBefore?: Lines;
}

function figureOf(measure: Measure, then: Figures, now: Figures): string {
  if (measure === 'rate') return formatCallsBefore(then, now);
  // Waits for work have no duration.
  return measure === 'errors' ? formatPercent(then.errors / then.calls) : then.p95 > 0 ? `p95 ${formatPercentile(then.p95)}` : '–';
}

/** Returns the control for the comparison with its label, and what it adds to each chart. The page has the previous period
 * anyway, so only another choice makes a request. */
export function useComparison(subject: Subject, points: Points, { now, lines, linesBefore }: Charted) {
  const versus = readVersus(useLocation().query);
  const range = useRange();
  const present = Number(range.version);
  const selection = callsSelection(subject);
  const got = useCached(`earlier ${versus} ${range.name} ${JSON.stringify(selection)}`, `${range.version} ${points.start}`, async (signal) =>
    (versus ? getEarlier(selection, points, agoOf(points, versus, present), signal) : { value: null, incomplete: null }));
  const earlier = got.state === 'loaded' ? got.answer.value : null;
  const before = versus ? earlier?.lines : linesBefore;
  const words = versusWords(versus, points, present);
  return {
    control: (
      <div class="comparison">
        <span class="quiet" aria-hidden="true">Compare with</span>
        <Segmented label="Compare with" value={versus} onChange={(chosen) => setQuery({ [versusParam]: chosen })}
          choices={allVersus.map((value) => ({ value, label: capitalized(versusWords(value, points, present)) }))} />
        <div class="comparison-label" aria-live="polite">
          {versus ? <Answered of={got} what="the comparison">{(e) => e && earlierSentence(e, points, versus, present)}</Answered>
            : previousSentence(points, linesBefore?.rate, present)}
        </div>
      </div>
    ),
    /** The line of a measure, after the earlier one. That lacks the points that are still to come. */
    linesOf: (measure: Measure, name: string, color: string): ChartLine[] => [
      ...(before ? [{ name: words, values: lines[measure].map((_, i) => before[measure][i] ?? null), color: 'var(--ink-3)', dashed: true }] : []),
      { name, values: lines[measure], color, filled: measure !== 'p95' },
    ],
    /** The earlier value of a chart's headline. */
    figure: (measure: Measure) => earlier?.figures && <p class="quiet earlier-figure">{words}: {figureOf(measure, earlier.figures, now)}</p>,
  };
}
