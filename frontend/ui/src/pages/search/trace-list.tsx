import { useState } from 'preact/hooks';
import { getSummaries, type Listing } from '../../api/summaries';
import { useCached } from '../../api/use-cached';
import { rangeHref } from '../../app/range';
import { setQuery, useLocation } from '../../app/router';
import { Answered } from '../../components/answered';
import { Segmented } from '../../components/segmented';
import { groupDigits, plural } from '../../model/format';
import { emptyForm, higherLimit } from '../../model/search-form';
import { TraceRows } from './list';

interface Props {
  /** TraceQL that selects spans. */
  q: string;
  /** The spans start in this time, which excludes its end. Milliseconds since 1970. */
  time: { from: number; to: number };
  version: string;
}

/** Lists the traces of some spans, for a page that is not the search. It keeps sort and limit in the URL. */
export function TraceList({ q, time, version }: Props) {
  const { query } = useLocation();
  const sort = query.get('sort') === 'slowest' ? 'slowest' : 'newest';
  const limit = Math.max(0, Math.floor(Number(query.get('limit')))) || Number(emptyForm.limit);
  // The length stands for the time, so that the list stays on the screen while a relative range advances.
  const got = useCached(`traces ${JSON.stringify([q, time.to - time.from, sort, limit])}`, `${version} ${time.from}`,
    (signal) => getSummaries({ q, startMin: time.from, startMax: time.to - 1, sort, limit }, signal));
  const listed = got.state === 'loaded' ? got.answer.value : undefined;
  const higher = listed?.more ? higherLimit(limit) : null;
  return (
    <section class="panel listed-traces" aria-label="Traces" aria-busy={!listed}>
      <div class="panel-head">
        <p>{listed && (listed.more ? `The ${sort} ` : '') + plural(listed.traces.length, 'trace')}</p>
        {higher && <button type="button" class="button" onClick={() => setQuery({ limit: String(higher) })}>Show up to {groupDigits(higher)}</button>}
        <a href={rangeHref('/search', { q, sort })}>Add conditions</a>
        <Segmented label="Order" value={sort} onChange={(to) => setQuery({ sort: to === 'slowest' ? to : '' })}
          choices={[{ value: 'newest', label: 'Newest' }, { value: 'slowest', label: 'Slowest' }]} />
      </div>
      <Answered of={got} what="traces">{(listing) => listing.traces.length > 0 && <Rows of={listing} />}</Answered>
    </section>
  );
}

function Rows({ of: { traces } }: { of: Listing }) {
  const [pointed, setPointed] = useState<string | null>(null);
  return <TraceRows list={traces} slowest={Math.max(1, ...traces.map((t) => t.duration))} spans={{}} pointed={pointed} onPoint={setPointed} />;
}
