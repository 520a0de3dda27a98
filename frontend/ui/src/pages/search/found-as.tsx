import { href } from '../../state/router';
import { groupDigits } from '../../model/format';
import { writeAddress } from '../../model/search-address';
import { emptyForm, rangeWords, timeOf, type SearchForm } from '../../model/search-form';
import { formatTags, parseTags } from '../../model/tags';
import type { Found } from './use-search';

const mostKeys = 12;

/** Shows the attributes in which values without a key were found, and whether the time range was extended. */
export function FoundAs({ found }: { found: Found }) {
  const { form, pasted } = found;
  const asked = parseTags(form.tags);
  const bare = pasted ? [pasted.value] : 'values' in asked ? asked.values : [];
  const keys = found.keys.filter((k) => bare.some((v) => v.toLowerCase() === k.value.toLowerCase()));
  if (found.list.length === 0 || (keys.length === 0 && !pasted?.covered)) return null;

  /** Returns the search for the value under one key only, or null if a tag cannot express that. */
  const narrowed = (key: string, value: string): SearchForm | null => {
    const name = /^(?:span|resource|event|instrumentation)\.(.*)$/s.exec(key)?.[1];
    if (name === undefined) return null;
    if (pasted || 'error' in asked) return { ...emptyForm, ...timeOf(form), limit: form.limit, ...pasted?.covered, tags: formatTags({ [name]: value }) };
    return { ...form, tags: formatTags({ ...asked.tags, [name]: value }, asked.values.filter((v) => v.toLowerCase() !== value.toLowerCase())) };
  };
  return (
    <div class="found-as">
      {pasted?.covered && <p><strong>Nothing in the range ({rangeWords(form)}).</strong> These are from: {rangeWords({ ...form, ...pasted.covered })}.</p>}
      {keys.length > 0 && (
        <ul aria-label="Found as">
          <li class="quiet" aria-hidden="true">Found as</li>
          {keys.slice(0, mostKeys).map((k) => {
            const to = narrowed(k.key, k.value);
            const label = <><bdi class="mono">{k.key}</bdi><b>{groupDigits(k.traces)}<span class="sr-only"> of these traces</span></b></>;
            return (
              <li key={k.key + k.value}>
                {to ? <a class="found-key" href={href('/search', writeAddress(to, { sort: found.sort, scale: 'log' }))} title={`Only where ${k.key} is ${k.value}`}>{label}</a> : <span class="found-key">{label}</span>}
              </li>
            );
          })}
          {keys.length > mostKeys && <li class="quiet">{keys.length - mostKeys} more</li>}
        </ul>
      )}
    </div>
  );
}
