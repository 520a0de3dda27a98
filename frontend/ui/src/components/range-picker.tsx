import { useEffect, useRef, useState } from 'preact/hooks';
import { refresh, setRange, useChosenRange, useRange } from '../app/range';
import { lookbackWords, parseLookback } from '../model/durations';
import { fromLocalInput, toLocalInput, zoneName } from '../model/local-time';
import { fixedRange, rangeWords, type TimeRange } from '../model/time-range';
import { Field } from './field';
import { IconButton } from './icon-button';

const lookbacks = ['5m', '15m', '30m', '1h', '3h', '6h', '12h', '24h', '2d', '7d', '14d'];

const upper = (s: string): string => s[0].toUpperCase() + s.slice(1);

/** The picker for the time range that all pages share. whole names all time, if the page can show that. */
export function RangePicker({ whole }: { whole?: string }) {
  const range = useRange();
  const isWhole = !useChosenRange() && whole !== undefined;
  const [custom, setCustom] = useState(false);
  const value = isWhole ? 'whole' : lookbacks.includes(range.lookback) ? range.lookback : '';
  const choose = (select: HTMLSelectElement) => {
    if (select.value !== 'custom') return setRange(select.value === 'whole' ? undefined : { ...range, lookback: select.value });
    select.value = value;
    setCustom(true);
  };
  return (
    <div class="range-picker">
      <select class="select" aria-label="Time range" value={value} onChange={(e) => choose(e.currentTarget)}>
        {value === '' && <option value="">{upper(rangeWords(range))}</option>}
        {whole && <option value="whole">{whole}</option>}
        {lookbacks.map((l) => <option key={l} value={l}>{upper(lookbackWords(l))}</option>)}
        <option value="custom">Custom range…</option>
      </select>
      {!isWhole && <Pin range={range} />}
      <IconButton icon="refresh" label="Refresh" onClick={refresh} />
      {custom && <CustomRange range={range} close={() => setCustom(false)} />}
    </div>
  );
}

/** Turns a relative range into the times that it covers now, so that a shared link shows the same data. A fixed range
 * goes back to the shortest relative range of at least its length. */
function Pin({ range }: { range: TimeRange }) {
  if (range.lookback) return <IconButton icon="pin" label="Pin these times, to share the link" aria-pressed={false} onClick={() => setRange(fixedRange(range.from, range.to))} />;
  const lookback = lookbacks.find((l) => parseLookback(l)! >= range.to - range.from) ?? lookbacks.at(-1)!;
  return <IconButton icon="pin" label={`Unpin, and show the ${lookbackWords(lookback)}`} aria-pressed onClick={() => setRange({ ...range, lookback })} />;
}

function CustomRange({ range, close }: { range: TimeRange; close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [moments, setMoments] = useState([range.from, range.to].map((ms) => toLocalInput(ms * 1000)));
  const [error, setError] = useState<string>();
  useEffect(() => dialog.current!.showModal(), []);
  const submit = (e: Event) => {
    e.preventDefault();
    const [from, to] = moments.map(fromLocalInput);
    if (from === null || to === null) return setError('Enter both dates and times.');
    if (from >= to) return setError('The end must be after the start.');
    setRange(fixedRange(from / 1000, to / 1000));
    dialog.current!.close();
  };
  return (
    <dialog ref={dialog} class="custom-range" aria-label="Custom range" onClose={close}>
      <form onSubmit={submit}>
        {['From', 'To'].map((label, i) => (
          <Field key={label} id={`range-${i}`} label={label} error={i === 1 ? error : undefined}>
            {(control) => <input {...control} type="datetime-local" step="1" value={moments[i]} onInput={(e) => setMoments(moments.with(i, e.currentTarget.value))} />}
          </Field>
        ))}
        <p class="field-message">Local time: {zoneName()}</p>
        <div class="actions">
          <button type="button" class="button" onClick={() => dialog.current!.close()}>Cancel</button>
          <button type="submit" class="button primary">Show</button>
        </div>
      </form>
    </dialog>
  );
}
