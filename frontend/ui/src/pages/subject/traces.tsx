import { useMemo, useState } from 'preact/hooks';
import { truncationNote } from '../../api/lacks';
import { getSpans, getValuesOfSpans, type SpansOfCount } from '../../api/spans';
import { useCached } from '../../api/use-cached';
import { useRange } from '../../state/range';
import { href, setQuery, useLocation } from '../../state/router';
import { Answered } from '../../components/answered';
import { subjectHref } from '../../components/doors';
import { Segmented } from '../../components/segmented';
import { useTitle } from '../../components/use-title';
import { excluding, keeping } from '../../model/browse';
import { differenceWords, headingOfCount, listedWords, readClaim, readNarrowing, spansRequest, type Claim } from '../../model/counted';
import { clockRange } from '../../model/figures';
import { groupDigits, plural } from '../../model/format';
import { otherOutcome, outcomeChoices, outcomeWords } from '../../model/outcomes';
import { emptyForm, higherLimit } from '../../model/search-form';
import type { TabProps } from '../../model/subject';
import { countedParam } from '../../model/time-range';
import '../../styles/subject.css';
import { Browse } from '../search/browse';
import { TraceRows } from '../search/list';

/** The traces behind a count that has no subject. */
export default function TracesPage() {
  useTitle('Traces');
  return <div class="page"><header class="page-head"><h1>Traces</h1></header><TracesTab /></div>;
}

/** Counts the calls of a subject, or the spans that the URL names, and lists their traces. */
export function TracesTab(of: TabProps) {
  const { path, query } = useLocation();
  const range = useRange();
  const claim = readClaim(query);
  const isNarrowed = Object.keys(readNarrowing(query)).length > 0;
  const failed = query.get('failed') === 'true';
  const outcome = otherOutcome(query.get('outcome'));
  const sort = query.get('sort') === 'slowest' ? 'slowest' : 'newest';
  const limit = Math.max(0, Math.floor(Number(query.get('limit')))) || Number(emptyForm.limit);
  const request = spansRequest(of, query);
  const { start, end } = claim ?? { start: range.from, end: range.to };
  const time = { startMin: start, startMax: end - 1 };
  const selected = JSON.stringify([request, claim ?? range.name]);
  const got = useCached(`spans ${selected} ${sort} ${limit}`, range.version,
    (signal) => getSpans(request, { ...time, sort: sort === 'slowest' ? 'slowest-span' : sort, limit, ofErrors: failed }, signal));
  const higher = got.state === 'loaded' && got.answer.value.more ? higherLimit(limit) : null;
  const what = `${failed ? 'Failed: ' : ''}${outcome ? `${outcomeWords[outcome].title}: ` : ''}${query.get('what') || (isNarrowed || !of.subject ? 'spans' : 'calls')}`;
  const narrow = request.narrow ?? '';
  const linkOf = (q: string): string => {
    const params = new URLSearchParams(query);
    if (q) params.set('narrow', q);
    else params.delete('narrow');
    return href(path, params);
  };
  const hasTraces = got.state === 'loaded' && got.answer.value.traces.length > 0;
  return (
    <section class="panel listed-traces" aria-label="Traces" aria-busy={got.state === 'loading'}>
      <div class="panel-head">
        <h2 class="clamped" title={what}><bdi>{headingOfCount(what)}</bdi></h2>
        {of.subject && isNarrowed && <a href={subjectHref(of.subject, 'traces')}>All calls</a>}
        {!query.has('group') && !query.has('incident') && (
          <Segmented<string> label="Status" value={failed ? 'failed' : outcome ?? ''}
            onChange={(to) => setQuery({ failed: to === 'failed' ? 'true' : '', outcome: otherOutcome(to) ?? '', [countedParam]: '' })}
            choices={[{ value: '', label: 'All' }, { value: 'failed', label: 'Errors' }, ...outcomeChoices]} />
        )}
        <Segmented label="Order" value={sort} onChange={(to) => setQuery({ sort: to === 'slowest' ? to : '' })}
          choices={[{ value: 'newest', label: 'Newest' }, { value: 'slowest', label: 'Slowest' }]} />
      </div>
      <div class="results-body">
        {(hasTraces || narrow || got.state === 'loading') && (
          <Browse q={narrow} linkOf={linkOf} only={(condition) => linkOf(keeping(narrow, condition))} except={(condition) => linkOf(excluding(narrow, condition))}
            request={selected} get={(signal) => getValuesOfSpans(request, time, signal)} version={hasTraces ? range.version : ''} />
        )}
        <div class="results-traces">
          <Answered of={got} what="traces">{(spans) => <><Total of={spans} claim={claim} sort={sort} /><Rows of={spans} bySpan={sort === 'slowest'} /></>}</Answered>
          {higher && <p class="nothing"><button type="button" class="button" onClick={() => setQuery({ limit: String(higher) })}>Show up to {groupDigits(higher)}</button></p>}
        </div>
      </div>
    </section>
  );
}

function Total({ of, claim, sort }: { of: SpansOfCount; claim?: Claim; sort: string }) {
  const difference = differenceWords(of, claim, useLocation().query);
  return (
    <div class="spans-total" role="status">
      <p>
        <strong data-counted={of.spans}>{of.atLeast && 'At least '}{plural(of.spans, 'span')}</strong>
        {of.storedSpans === of.spans && !of.moreStored && ` in ${plural(of.storedTraces, 'trace')}`} from {clockRange(of.start, of.end)}.
        {of.more && ` ${listedWords(of, of.traces.length, sort)}`}
        {truncationNote(of) && ` ${truncationNote(of)}.`}
      </p>
      {difference && <p class="spans-difference">{difference}</p>}
    </div>
  );
}

function Rows({ of, bySpan }: { of: SpansOfCount; bySpan: boolean }) {
  // A row shows the duration by which it is ordered.
  const traces = useMemo(() => of.traces.map((t) => (bySpan && t.match ? { ...t, duration: t.match.duration } : t)), [of, bySpan]);
  const [pointed, setPointed] = useState<string | null>(null);
  if (traces.length === 0) return null;
  return <TraceRows list={traces} slowest={Math.max(1, ...traces.map((t) => t.duration))} spans={{}} pointed={pointed} onPoint={setPointed} />;
}
