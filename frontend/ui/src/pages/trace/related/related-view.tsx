import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import { getLinkingTraces, getTracesOf, mostRelated, type RelatedTrace } from '../../../api/links';
import { useAnswer } from '../../../api/use-answer';
import { Answered } from '../../../components/answered';
import { ServiceName } from '../../../components/service-name';
import { UnlessHidden } from '../../../components/hidden';
import { formatDuration, groupDigits } from '../../../model/format';
import { parseTraceID } from '../../../model/ids';
import { nameOf, serviceOf, type Trace } from '../../../model/trace';
import { reaches, type Shown } from '../address';
import { traceHref, type Source } from '../source';

const reachMillis = { hour: 3600e3, day: 86_400e3, week: 7 * 86_400e3 };
const reachWords = { hour: 'an hour', day: 'a day', week: 'a week' };

interface Props {
  source: Source;
  t: Trace;
  reach: Shown['reach'];
  onReach: (reach: Shown['reach']) => void;
  onSpan: (i: number) => void;
}

/** Lists the traces that this trace links to, and those that link to it. Incoming links require a server search, so
 * they are fetched only in this view, and for a stated time range. */
export function RelatedView({ source, t, reach, onReach, onSpan }: Props) {
  const { id, file } = source;
  const out = useMemo(() => outgoing(t), [t]);
  const listed = out.slice(0, mostRelated);
  const start = Number(t.start / 1_000_000n);
  const range = { from: Math.max(1, start - reachMillis[reach]), to: start + t.duration / 1e6 + reachMillis[reach] };
  const whole = (value: RelatedTrace[]) => Promise.resolve({ value, incomplete: null });
  const linking = useAnswer(reach, (signal) => (file ? whole(file.linking) : getLinkingTraces(id, range, signal)));
  const linked = useAnswer(reach, (signal) => (file ? whole(file.traces) : getTracesOf(listed.map((l) => l.id), range, signal)));
  const where = file ? 'in these files' : `within ${reachWords[reach]} of it`;
  const row = (other: string, known: RelatedTrace | undefined, span: string | undefined, here: number): ComponentChildren => (
    <tr key={other}>
      <td>
        <a href={traceHref(source, other, span)}>
          {known ? <><ServiceName name={known.service} /> <bdi>{known.name}</bdi></> : <code>{other}</code>}
        </a>
        {!known && linked.state === 'loaded' && !linked.answer.incomplete && <span class="of"> not found {where}</span>}
      </td>
      <td class="number">{known && sinceWords(Number(known.start - t.start))}</td>
      <td class="number">{known && (known.duration > 0 ? formatDuration(known.duration) : '<1 ms')}</td>
      <td>{here >= 0 && <button type="button" class="text-link" onClick={() => onSpan(here)}><bdi>{serviceOf(t, here)}</bdi>: <bdi>{nameOf(t, here)}</bdi></button>}</td>
    </tr>
  );
  const none = (words: ComponentChildren) => (file ? words : <UnlessHidden what="links">{words}</UnlessHidden>);
  const spanOf = useMemo(() => new Map(t.spans.map((s, i) => [s.spanId, i])), [t]);
  return (
    <div class="related">
      {!file && (
        <div class="table-bar">
          <span class="of">Search before and after this trace for</span>
          <div class="choice" role="group" aria-label="Search window">
            {reaches.map((r) => <button key={r} type="button" aria-pressed={r === reach} onClick={() => onReach(r)}>{reachWords[r]}</button>)}
          </div>
        </div>
      )}
      <section aria-labelledby="links-here">
        <h2 id="links-here">Traces that link to this one</h2>
        <Answered of={linking} what="the traces that link here">
          {(traces) => traces.length === 0 ? <p class="of">{none(<>None {where}.</>)}</p> : (
            <>
              <Traces last="To the span">
                {traces.slice(0, mostRelated).map((r) => row(r.id, r, r.span, spanOf.get(r.targets.find((s) => spanOf.has(s)) ?? '') ?? -1))}
              </Traces>
              {traces.length >= mostRelated && <p class="of">These are the newest {mostRelated}; there may be more.</p>}
            </>
          )}
        </Answered>
      </section>
      <section aria-labelledby="links-away">
        <h2 id="links-away">Traces that this one links to</h2>
        {out.length === 0 ? <p class="of">{none('None of its spans has a link to another trace.')}</p> : (
          <Traces last="From the span">
            {listed.map((l) => row(l.id, linked.state === 'loaded' ? linked.answer.value.find((r) => r.id === l.id) : undefined, l.span, l.from))}
          </Traces>
        )}
        {out.length > listed.length && <p class="of">These are the first {mostRelated} of {groupDigits(out.length)}; the details of each span have all of its links.</p>}
      </section>
    </div>
  );
}

const sinceWords = (ns: number): string => `${formatDuration(Math.abs(ns))} ${ns < 0 ? 'earlier' : 'later'}`;

function Traces({ last, children }: { last: string; children: ComponentChildren }) {
  return (
    <div class="figures-frame">
      <table class="figures">
        <thead><tr><th>Trace</th><th class="number">Starts</th><th class="number">Duration</th><th>{last}</th></tr></thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** The first link to each other trace. */
function outgoing(t: Trace): { id: string; span: string | undefined; from: number }[] {
  const found = new Map<string, { id: string; span: string | undefined; from: number }>();
  t.spans.forEach((s, from) => {
    for (const l of s.links ?? []) {
      const id = parseTraceID(l.traceId ?? '');
      if (id && id !== t.id && !found.has(id)) found.set(id, { id, span: l.spanId, from });
    }
  });
  return [...found.values()];
}
