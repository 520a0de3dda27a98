import { useLayoutEffect, useState } from 'preact/hooks';
import { diffQuery, type Diff, type DiffRequest, type Side } from '../../api/compare';
import { href, navigate } from '../../state/router';
import { serviceColor } from '../../components/service-colors';
import { clockTime, formatSeconds } from '../../model/figures';
import { plural } from '../../model/format';
import { requestOf, type Typed } from './pasted';

export const compareHref = (r: Partial<DiffRequest>): string => href('/compare', diffQuery(r));

export const spanHref = (side: Side, span: string): string => href(`/trace/${side.trace}`, { span });

/** Shows both traces, each with a field to choose another trace. Either field submits both. */
export function Sides({ request, diff }: { request: DiffRequest; diff: Diff | null }) {
  const longest = diff ? Math.max(diff.a.duration, diff.b.duration) : 0;
  const [typed, setTyped] = useState<Typed>({});
  const [wrong, setWrong] = useState<keyof Typed>();
  useLayoutEffect(() => { setTyped({}); setWrong(undefined); }, [request.a, request.b]);
  const submit = (e: Event): void => {
    e.preventDefault();
    const next = requestOf(request, typed);
    if (typeof next === 'string') return setWrong(next);
    setTyped({});
    navigate(compareHref(next));
  };
  const field = (of: keyof Typed) => ({
    typed: typed[of], wrong: wrong === of, submit, longest, side: diff?.[of],
    type: (text: string) => { setTyped({ ...typed, [of]: text }); setWrong(undefined); },
  });
  return (
    <div class="compare-sides">
      <Card {...field('a')} letter="A" id={request.a} empty="Paste a trace ID" />
      <Card {...field('b')} letter="B" id={request.b || (diff?.b.trace ?? '')} typical={!!diff?.typical} empty="Paste a trace ID, or leave empty for a typical trace" />
    </div>
  );
}

interface CardProps {
  letter: 'A' | 'B';
  id: string;
  side?: Side;
  longest: number;
  typical?: boolean;
  empty: string;
  /** What has been typed in place of id. */
  typed?: string;
  wrong: boolean;
  type: (text: string) => void;
  submit: (e: Event) => void;
}

function Card({ letter, id, side, longest, typical, empty, typed: text = id, wrong, type, submit }: CardProps) {
  const errorId = `compare-error-${letter}`;
  return (
    <section class={`panel compare-side side-${letter}`} aria-label={`Trace ${letter}`}>
      <form class="field" onSubmit={submit}>
        <span class="compare-letter" aria-hidden="true">{letter}</span>
        <input class="mono" type="text" value={text} placeholder={empty} aria-label={`ID of trace ${letter}`} spellcheck={false} autocomplete="off"
          aria-invalid={wrong || undefined} aria-describedby={wrong ? errorId : undefined}
          onFocus={(e) => e.currentTarget.select()} onInput={(e) => type(e.currentTarget.value)} />
        {text !== id && <button type="submit" class="button primary">Compare</button>}
        {text === id && typical && <span class="compare-tag">typical</span>}
      </form>
      {wrong && <p class="bad" id={errorId} role="alert">A trace ID has 1 to 32 hexadecimal digits. A header or a log line that has one works too.</p>}
      {side && (
        <>
          <p class="compare-root">
            <span class="swatch" style={{ background: serviceColor(side.service) }} />
            <a href={side.whole ? href(`/trace/${side.trace}`) : spanHref(side, side.span)} title={`${side.service}: ${side.name}`}><bdi>{side.service}</bdi>: <bdi>{side.name}</bdi></a>
            <strong>{formatSeconds(side.duration)}</strong>
          </p>
          <div class="compare-length"><div style={{ width: `${longest > 0 ? (100 * side.duration) / longest : 0}%` }} /></div>
          <p class="quiet">
            {clockTime(side.start, true)} · {plural(side.spans, 'span')}{!side.whole && ' of a larger trace'}
            {side.extent && ` · the last span ends after ${formatSeconds(side.extent)}`}
            {side.errors > 0 && <> · <span class="bad">{plural(side.errors, 'error')}</span></>}
          </p>
        </>
      )}
    </section>
  );
}
