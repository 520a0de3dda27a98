import { useEffect, useRef, useState } from 'preact/hooks';
import { refresh, setRange, useChosenRange, useRange } from '../state/range';
import { present } from '../model/clock';
import { lookbackWords, parseLookback } from '../model/durations';
import { capitalized } from '../model/format';
import { zoneName } from '../model/local-time';
import { fixedRange, localTime, rangeWords, shifted, zoomedOut, type TimeRange } from '../model/time-range';
import { parseTimestamp, rangeOfText } from '../model/timestamp';
import { useCopy } from './copy-button';
import { Field } from './field';
import { Icon } from './icon';
import { IconButton } from './icon-button';
import { Menu, MenuButton } from './menu';

const lookbacks = ['5m', '15m', '30m', '1h', '3h', '6h', '12h', '24h', '2d', '7d', '14d'];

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
        {value === '' && <option value="">{capitalized(rangeWords(range))}</option>}
        {whole && <option value="whole">{whole}</option>}
        {lookbacks.map((l) => <option key={l} value={l}>{capitalized(lookbackWords(l))}</option>)}
        <option value="custom">Timestamp or range…</option>
      </select>
      {!isWhole && <Menu label="Move or pin the time range" head={<Icon name="clock" />}><Steps range={range} /><Pin range={range} /></Menu>}
      <IconButton icon="refresh" label="Refresh" onClick={refresh} />
      {custom && <CustomRange range={range} close={() => setCustom(false)} />}
    </div>
  );
}

function Steps({ range }: { range: TimeRange }) {
  const isLatest = range.lookback !== '' || range.to > present();
  return (
    <>
      <MenuButton icon="left" label="Earlier" onClick={() => setRange(shifted(range, -1, present()))} />
      <MenuButton icon="right" label="Later" isOff={isLatest} onClick={() => setRange(shifted(range, 1, present()))} />
      <MenuButton icon="wider" label="Zoom out in time" onClick={() => setRange(zoomedOut(range, present()))} />
    </>
  );
}

/** Turns a relative range into the times that it covers now, and copies a link that shows the same data. A fixed range
 * goes back to the shortest relative range of at least its length. */
function Pin({ range }: { range: TimeRange }) {
  const [copied, copy] = useCopy(() => window.location.href, 'the link');
  const pin = (): void => {
    setRange(fixedRange(range.from, range.to));
    copy();
  };
  if (range.lookback) return <MenuButton icon="pin" label="Pin these times, and copy the link" onClick={pin} />;
  const lookback = lookbacks.find((l) => parseLookback(l)! >= range.to - range.from) ?? lookbacks.at(-1)!;
  return <MenuButton icon={copied ? 'check' : 'pin'} label={`Unpin, and show the ${lookbackWords(lookback)}`} onClick={() => setRange({ ...range, lookback })} />;
}

function CustomRange({ range, close }: { range: TimeRange; close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [pasted, setPasted] = useState('');
  // An end stays a number until it is edited, because its local time may occur twice.
  const [ends, setEnds] = useState<(number | string)[]>([range.from, range.to]);
  const [submitted, setSubmitted] = useState(false);
  useEffect(() => dialog.current!.showModal(), []);
  const middle = pasted.trim() ? rangeOfText(pasted, present()) : undefined;
  const [from, to] = ends.map((end, i) => (typeof end === 'string' ? parseTimestamp(end, present(), i ? 'end' : 'start') : end));
  const errors = [middle, from, Number(from) >= Number(to) ? 'The end must be after the start.' : to].map((m) => (typeof m === 'string' ? m : undefined));
  const shownErrors = submitted ? errors : [];
  const paste = (text: string): void => {
    setPasted(text);
    const r = rangeOfText(text, present());
    if (typeof r !== 'string') setEnds([r.from, r.to]);
  };
  const edit = (i: number, text: string): void => {
    setPasted('');
    setEnds(ends.with(i, text));
  };
  const submit = (e: Event) => {
    e.preventDefault();
    setSubmitted(true);
    const error = errors.find(Boolean);
    if (error) return dialog.current!.querySelectorAll('input')[errors.indexOf(error)].focus();
    setRange(fixedRange(Number(from), Number(to)));
    dialog.current!.close();
  };
  return (
    <dialog ref={dialog} class="custom-range" aria-label="Custom range" onClose={close}>
      <form onSubmit={submit}>
        <Field id="range-around" label="Around a timestamp" error={shownErrors[0]}>
          {(control) => <input {...control} type="text" autocomplete="off" placeholder="A log’s time, a date, or yesterday 2pm" value={pasted} onInput={(e) => paste(e.currentTarget.value)} />}
        </Field>
        {ends.map((end, i) => (
          <Field key={i} id={`range-${i}`} label={i ? 'To' : 'From'} error={shownErrors[i + 1]}>
            {(control) => <input {...control} type="text" autocomplete="off" value={typeof end === 'string' ? end : localTime(end)} onInput={(e) => edit(i, e.currentTarget.value)} />}
          </Field>
        ))}
        <p class="field-message">A time without a zone is local: {zoneName(new Date(Number(from) || range.from))}</p>
        <div class="actions">
          <button type="button" class="button" onClick={() => dialog.current!.close()}>Cancel</button>
          <button type="submit" class="button primary">Show</button>
        </div>
      </form>
    </dialog>
  );
}
