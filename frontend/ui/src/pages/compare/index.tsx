import { useMemo } from 'preact/hooks';
import { getDiff, type Diff, type DiffRequest } from '../../api/compare';
import { useAnswer } from '../../api/use-answer';
import { useShortcuts } from '../../state/keyboard';
import { rangeHref } from '../../state/range';
import { navigate, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { pause, useGradual } from '../../components/use-gradual';
import { useTitle } from '../../components/use-title';
import { fixedRange } from '../../model/time-range';
import { Attributes } from './attributes';
import { pastedTrace } from './pasted';
import { Rows } from './rows';
import { compareHref, Sides } from './sides';

/** The periods from which a typical trace can be taken. A regression can be older than an hour. */
const times = [['', 'the hour before'], ['1h', 'an hour earlier'], ['6h', '6 hours earlier'], ['1d', 'a day earlier'], ['7d', 'a week earlier']];

export default function ComparePage() {
  const { query } = useLocation();
  const [a, b, span, bSpan, ago] = ['a', 'b', 'span', 'bSpan', 'ago'].map((name) => query.get(name) ?? '');
  const request: DiffRequest = { a: pastedTrace(a) ?? a, b: pastedTrace(b) ?? b, span, bSpan, ago };
  const key = JSON.stringify(request);
  const loaded = useAnswer<Diff | null>(key, (signal) => (a ? getDiff(request, signal) : Promise.resolve({ value: null, incomplete: null })));
  const diff = loaded.state === 'loaded' ? loaded.answer.value : null;
  useTitle(diff ? `Compare ${diff.a.service}: ${diff.a.name}` : 'Compare');

  const parts = diff && !(diff.a.whole && diff.b.whole);
  const swapped = diff && compareHref({ a: diff.b.trace, b: diff.a.trace, ...(parts && { span: diff.b.span, bSpan: diff.a.span }) });
  useShortcuts('Compare', [{ keys: ['x'], what: 'Swap A and B', run: () => navigate(swapped!), when: () => !!swapped }]);
  return (
    <div class="page compare">
      <div class="page-head">
        <h1>Compare</h1>
        {swapped && <a class="button" href={swapped}>Swap A and B</a>}
        {a && b && <a class="button" href={compareHref({ a: request.a, span })}>Compare A with a typical trace</a>}
        {a && (span || bSpan) && <a class="button" href={compareHref({ a: request.a, b: request.b, ago })}>Compare whole traces</a>}
        {a && !b && (
          <label class="compare-ago">
            Typical trace from
            <select class="select" value={ago} onChange={(e) => navigate(compareHref({ ...request, ago: e.currentTarget.value }), { replace: true })}>
              {times.map(([value, words]) => <option key={value} value={value}>{words}</option>)}
              {!times.some(([value]) => value === ago) && <option value={ago}>{ago} earlier</option>}
            </select>
          </label>
        )}
      </div>
      {diff && <Summary diff={diff} />}
      <Sides request={request} diff={diff} />
      {a ? <Answered of={loaded} what="the comparison">{(d) => d && <Details key={key} diff={d} />}</Answered>
        : <p class="quiet">Paste a trace ID or URL into A. Clew compares it with B, or with a typical trace of the same operation.</p>}
    </div>
  );
}

function Summary({ diff: { summary, typical } }: { diff: Diff }) {
  return (
    <section class="panel compare-summary" aria-label="Summary">
      {/* Names stand in quotes; one that is written from right to left must not take the words around it along. */}
      <p>{summary.split(/(“.*?”)/).map((part, i) => (i % 2 ? <strong key={i}>“<bdi>{part.slice(1, -1)}</bdi>”</strong> : part))}</p>
      {typical && <p class="quiet">{typical.how} <a href={rangeHref('/explore', { q: typical.query }, fixedRange(typical.start, typical.end))}>Explore these calls</a></p>}
    </section>
  );
}

function Details({ diff }: { diff: Diff }) {
  return <>{useGradual(useMemo(() => [pause(), <Rows key="rows" diff={diff} />, <Attributes key="attributes" diff={diff} />], [diff]), 1)}</>;
}
