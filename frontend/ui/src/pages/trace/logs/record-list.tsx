import { useState } from 'preact/hooks';
import { ServiceName } from '../../../components/service-name';
import { formatDuration, formatTimeExact, groupDigits, plural } from '../../../model/format';
import { severities, severityOf, type LogRecord } from '../../../model/records';
import { nameOf, type Trace } from '../../../model/trace';
import { Attributes } from '../detail/attributes';

/** The number of records shown initially, and added by each "Show more". */
const batch = 200;

interface Props {
  t: Trace;
  list: LogRecord[];
  /** The time from which those of the records are counted. */
  since: bigint;
  /** If it is given, each record names its span. */
  onSpan?: (i: number) => void;
}

/** Log records, one line each. A line opens to show the body, the attributes and the stack trace. */
export function RecordList({ list, ...each }: Props) {
  const [shown, setShown] = useState(batch);
  return (
    <>
      <ol class="records">{list.slice(0, shown).map((r) => <Line key={r} r={r} {...each} />)}</ol>
      {list.length > shown && <button type="button" class="text-link more" onClick={() => setShown(shown + batch)}>Show more of {groupDigits(list.length)}</button>}
    </>
  );
}

function toneOf(r: LogRecord): string {
  if (severityOf(r) >= severities.error) return 'error';
  return severityOf(r) >= severities.warn ? 'warn' : '';
}

function Line({ t, r, since, onSpan }: Omit<Props, 'list'> & { r: LogRecord }) {
  const [open, setOpen] = useState(false);
  const after = Number(r.time - since);
  return (
    <li class={r.isException ? 'exception' : ''}>
      <div class="record-line">
        <button type="button" class="record-head" aria-expanded={open} onClick={() => setOpen(!open)}>
          <span class="record-time" title={formatTimeExact(r.time)}>{after < 0 ? '' : '+'}{formatDuration(after)}</span>
          <span class={`record-level ${toneOf(r)}`}>{r.level}</span>
          <bdi class="record-text">{r.summary || <span class="of">no text</span>}</bdi>
        </button>
        {(onSpan || r.stray) && (
          <span class="record-where">
            <ServiceName name={r.service} />
            {r.stray
              ? <span class="of" title="The record names no span, or one that is not stored">no span</span>
              : <button type="button" class="text-link" onClick={() => onSpan?.(r.span)}><bdi>{nameOf(t, r.span)}</bdi></button>}
          </span>
        )}
      </div>
      {open && (
        <div class="record-details">
          <Attributes list={r.details} />
          <p class="of">{formatTimeExact(r.time)}{r.dropped > 0 && `, ${plural(r.dropped, 'attribute')} dropped`}</p>
        </div>
      )}
    </li>
  );
}
