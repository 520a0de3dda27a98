import { lookbackWords } from '../../model/durations';
import { emptyForm, timeOf, type SearchForm } from '../../model/search-form';
import { stepsBeyond } from './look-back';
import type { Found } from './use-search';

/** Offers the places in which pasted text has not been looked for, since the search ends at its first match. */
export function LookFurther({ found, link }: { found: Found; link: (change: Partial<SearchForm>) => string }) {
  const { form, pasted } = found;
  if (!pasted) return null;
  const searched = { ...form, ...pasted.covered };
  // A full list has no room for older traces.
  const longer = found.list.length > 0 && !found.more ? stepsBeyond(searched, found.at) : [];
  if (longer.length === 0 && !pasted.urlQuery) return null;
  return (
    <p class="look-further">
      {longer.length > 0 && <span class="quiet">Older traces may have it too.</span>}
      {longer.map((lookback) => <a key={lookback} class="button" href={link({ lookback, start: null, end: null })}>Search the {lookbackWords(lookback)}</a>)}
      {pasted.urlQuery && <a class="button" href={link({ ...emptyForm, ...timeOf(searched), q: pasted.urlQuery })}>Look for it inside URLs</a>}
    </p>
  );
}
