import { useMemo, useState } from 'preact/hooks';
import { refresh, useRange } from '../../state/range';
import { href, navigate, setQuery, useLocation, type PageProps } from '../../state/router';
import { useTitle } from '../../components/use-title';
import { readAddress, writeAddress, type SearchAddress } from '../../model/search-address';
import { formWords, type SearchForm } from '../../model/search-form';
import { SearchFormPanel } from './form';
import { Results } from './results';
import { useSearch } from './use-search';

/** The search page. The URL holds the whole search, so that it can be shared. The default is all services. */
export default function SearchPage(_: PageProps) {
  const { query } = useLocation();
  const { lookback, version } = useRange();
  const address = useMemo(() => readAddress(query, lookback || undefined), [query, lookback]);
  const search = useSearch(address, version);
  const [every, setEvery] = useState(0);

  useTitle(address.traceIDs.length > 0 ? 'Traces by ID' : address.find || formWords(address.form));

  const submit = (form: SearchForm) => {
    const same = address.traceIDs.length === 0 && linkTo(address, form) === linkTo(address, address.form);
    refresh();
    if (!same) navigate(linkTo(address, form));
  };
  return (
    <div class="search-page">
      <h1 class="sr-only">Traces</h1>
      <SearchFormPanel form={address.form} onSearch={submit} />
      <Results address={address} search={search} every={every} setEvery={setEvery}
        onView={(v) => setQuery({ sort: v.sort === 'slowest' ? v.sort : '', scale: v.scale === 'linear' ? v.scale : '' })}
        onSearch={submit} link={(form) => linkTo(address, { ...address.form, ...form })} />
    </div>
  );
}

/** Returns the URL of another search with the current view settings. */
const linkTo = (address: SearchAddress, form: SearchForm): string => href('/search', writeAddress(form, address));
