import { rangeHref } from '../../state/range';
import { href } from '../../state/router';
import { alertHref, AlertLink } from '../../components/alert-link';
import { Segmented } from '../../components/segmented';
import { present } from '../../model/clock';
import { formatTime, groupDigits, plural } from '../../model/format';
import type { Area } from '../../model/results';
import { writeAddress, type SearchAddress } from '../../model/search-address';
import { formWords, higherLimit, isolated, rangeWords, type SearchForm } from '../../model/search-form';
import { readRange } from '../../model/time-range';
import type { Found } from './use-search';

interface Props {
  address: SearchAddress;
  found: Found;
  /** How many traces the list has. */
  shown: number;
  /** What follows the count of a list that lacks its older traces. Otherwise empty. */
  unfinished: string;
  area: Area | null;
  every: number;
  setEvery: (seconds: number) => void;
  onView: (view: Pick<SearchAddress, 'sort' | 'scale'>) => void;
  link: (change: Partial<SearchForm>) => string;
  /** Runs a search for the selected area. */
  onUse: () => void;
  onClear: () => void;
}

/** The results header, with the trace count and the view controls. */
export function Head({ address, found, shown, unfinished, area, every, setEvery, onView, link, onUse, onClear }: Props) {
  const { list, pasted } = found;
  const searched = { ...found.form, ...pasted?.covered };
  const limit = Number(found.form.limit);
  const byID = address.traceIDs.length > 0;
  const full = found.more && list.length > 0;
  const higher = full && list.length >= limit ? higherLimit(limit) : null;
  const failed = list.filter((t) => t.outcome?.failed).length;
  const time = formatTime(BigInt(found.at) * 1_000_000n).slice(11, 19);
  return (
    <header class="results-head">
      <div class="results-summary">
        {area
          ? <h2>{groupDigits(shown)} of {plural(list.length, 'trace')} <small>in the selected area</small></h2>
          : <h2>{full ? `The ${found.sort} ${plural(list.length, 'trace')}` : list.length ? plural(list.length, 'trace') : 'No traces'}{unfinished && <> <small>{unfinished}</small></>}</h2>}
        {area
          ? (
            <p class="results-actions">
              {!byID && <button type="button" class="button" onClick={onUse}>Search this area</button>}
              <button type="button" class="button" onClick={onClear}>Clear selection</button>
            </p>
          )
          : (
            <p class="results-words" title={`Searched at ${time}`}>
              {byID ? <>listed by ID · <a href={href('/search')}>Search</a></> : pasted ? `with “${isolated(pasted.value)}”, ${rangeWords(searched)}` : formWords(searched)}
              {higher && <> · <a href={link({ limit: String(higher) })}>show up to {groupDigits(higher)}</a></>}
              {failed > 0 && ` · ${groupDigits(failed)} of these failed`}
            </p>
          )}
      </div>
      {found.traceQL && (
        <a class="button to-explore" href={rangeHref('/explore', { q: found.traceQL }, readRange(writeAddress(searched), present()))}>Open in Explore</a>
      )}
      {found.traceQL && <AlertLink to={alertHref({ of: 'spans', q: found.traceQL }, 'count')} what="the matching spans" />}
      <Segmented label="Order" value={address.sort} onChange={(sort) => onView({ ...address, sort })}
        choices={[{ value: 'newest', label: 'Newest' }, { value: 'slowest', label: 'Slowest', what: byID ? undefined : 'The slowest matching traces in the whole time range' }]} />
      <select class="select" aria-label="Auto-refresh" value={every} onChange={(e) => setEvery(Number(e.currentTarget.value))}>
        <option value={0}>Refresh: off</option>
        <option value={5}>every 5 s</option>
        <option value={15}>every 15 s</option>
        <option value={60}>every minute</option>
      </select>
    </header>
  );
}
