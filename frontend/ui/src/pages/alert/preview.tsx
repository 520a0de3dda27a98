import { getPreview, type Preview } from '../../api/alerts';
import { useAnswer } from '../../api/use-answer';
import { Answered } from '../../components/answered';
import { Banner } from '../../components/banner';
import { TimeChart } from '../../components/time-chart';
import { formatValue, goodPercent, kindWords, labelWords, lengthWords, timeWords, withoutSlower } from '../../model/alerts';
import { clockTime } from '../../model/figures';
import { groupDigits, plural, sentence } from '../../model/format';
import type { Condition } from './draft';

/** Waits for as long as typing must pause before a preview starts. */
export const typingPause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 350));

/** The number of alerts that are listed. */
const listed = 8;

/** Shows when a rule would have fired in the last week. */
export function PreviewPanel({ of }: { of: Condition }) {
  const got = useAnswer(JSON.stringify(of), async (signal) => {
    await typingPause();
    return getPreview({ name: '', ...of }, signal);
  });
  return (
    <section class="alert-preview" aria-label="Preview" aria-busy={got.state === 'loading'}>
      <Answered of={got} what="the preview">{(p) => <Result preview={p} of={of} />}</Answered>
    </section>
  );
}

function Result({ preview: p, of: { alert, objective } }: { preview: Preview; of: Condition }) {
  const period = p.end - p.start > 6 * 86_400_000 + 22 * 3_600_000 ? 'In the last week' : `Since ${clockTime(p.start)}`;
  const level = alert ? alert.threshold : 1 - objective!.target;
  const name = !alert ? 'bad calls' : p.step > 60_000 ? (alert.op === '>' ? 'highest value' : 'lowest value') : 'value';
  const firings = withoutSlower(p.firings, (f) => f.firedAt);
  const count = p.count - (p.firings.length - firings.length);
  return (
    <>
      {p.values.length > 0 && (
        <p class="alert-verdict" role="status">
          {period}, this {count === 0 ? <b>would not have fired</b> : <>would have fired <b>{count === 1 ? 'once' : `${groupDigits(count)} times`}</b>, for {lengthWords(p.firingSeconds * 1000)} in total</>}.
          {p.calls ? ` Of ${plural(Math.round(p.calls), 'call')}, ${goodPercent(p.calls, p.badCalls ?? 0)} were good.` : ''}
        </p>
      )}
      {p.warnings?.map((w) => <Banner key={w}><bdi>{sentence(w)}</bdi></Banner>)}
      {p.values.length > 0 && (
        <TimeChart still label="The values, and the times when the alert would have fired" start={p.start} step={p.step} height={190} shaded={p.firing}
          format={(v) => formatValue(alert ? alert.unit : 'ratio', v, p.estimate)}
          lines={[{ name, values: p.values, color: 'var(--accent)' }, { name: alert ? 'threshold' : 'allowed on average', values: p.values.map(() => level), color: 'var(--error)', dashed: true, isExact: true }]} />
      )}
      <ul class="episodes">
        {firings.slice(0, listed).map((f, i) => (
          <li key={i}>
            <p>
              {timeWords(f.firedAt, f.resolvedAt)}{!f.resolvedAt && ', and still firing'} <span class="quiet">{kindWords(f.labels)}</span>
              {labelWords(f.labels).map((l) => <bdi key={l} class="alert-label">{l}</bdi>)}
            </p>
          </li>
        ))}
      </ul>
      {count > listed && <p class="quiet">These are the latest {listed}.</p>}
    </>
  );
}
