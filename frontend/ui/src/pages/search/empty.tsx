import { useRef } from 'preact/hooks';
import { useAnswer } from '../../api/use-answer';
import { namespaces } from '../../state/login';
import { Message } from '../../components/message';
import { getSenders } from '../../components/no-spans';
import { present } from '../../model/clock';
import { lookbackWords, parseLookback } from '../../model/durations';
import { namespaceWords } from '../../model/hidden';
import { onlyClew } from '../../model/own-service';
import { formWords, isolated, rangeWords, sameSpanMatters, type SearchForm } from '../../model/search-form';
import { LookFurther } from './look-further';
import type { Found } from './use-search';

interface Props {
  found: Found;
  byID: boolean;
  link: (change: Partial<SearchForm>) => string;
}

/** The empty state. It describes the search and suggests broader ones. */
export function NothingFound({ found, byID, link }: Props) {
  const { form, pasted } = found;
  if (byID) return <Message title="No traces found">None of these traces is stored. They may not have arrived yet, or may be past retention.</Message>;
  const hidden = namespaces && (form.tags || form.q || form.narrow || pasted) && ` You can search attributes only in ${namespaceWords(namespaces)}.`;
  if (pasted) {
    return (
      <Message title="No traces found">
        No trace has the ID “{isolated(pasted.value)}”, and no span has it as its ID or as the whole value of an attribute.
        Searched: {rangeWords({ ...form, ...pasted.covered })}.{hidden}
        {pasted.stopped && <p>Clew could not extend the search. {pasted.stopped}</p>}
        <LookFurther found={found} link={link} />
      </Message>
    );
  }
  const wider = widerRange(form);
  const other: [string, Partial<SearchForm>][] = [];
  if (wider) other.push([`Search the ${lookbackWords(wider)}`, { lookback: wider, start: null, end: null }]);
  if (form.sameSpan && sameSpanMatters(form)) other.push(['In any spans of a trace', { sameSpan: false }]);
  if (form.narrow) other.push(['Without the chosen values', { narrow: '' }]);
  if (form.q) other.push(['Without the TraceQL', { q: '' }]);
  if (form.tags) other.push(['Any attributes', { tags: '' }]);
  if (form.minDuration || form.maxDuration) other.push(['Any duration', { minDuration: '', maxDuration: '' }]);
  if (form.operation) other.push(['Any operation', { operation: '' }]);
  if (form.service) other.push(['All services', { service: '', operation: '' }]);
  return (
    <Message title="No traces found">
      Searched: {formWords(form)}.{hidden}
      {other.length > 0 && (
        <div class="actions">{other.map(([label, change]) => <a key={label} class="button" href={link(change)}>{label}</a>)}</div>
      )}
    </Message>
  );
}

function widerRange(form: SearchForm): string | null {
  const back = form.lookback === 'custom' ? 0 : (parseLookback(form.lookback) ?? 0);
  const now = present() * 1000;
  if (form.lookback === 'custom' && form.start !== null && form.start < now - 7 * 86400e6) return null;
  return ['24h', '7d'].find((l) => parseLookback(l)! > back) ?? null;
}

/** Reports whether only Clew itself has sent spans so far. A search for Clew's own traces still shows them. */
export function useNoSpans(found: Found | null, byID: boolean): boolean {
  const asked = byID || Boolean(found?.form.service || found?.form.tags || found?.form.q || found?.form.narrow);
  const may = found !== null && found.list.every((t) => !asked && onlyClew(t.services.map((s) => s.name)));
  const senders = useAnswer(may ? String(found.at) : '', (signal) => (may ? getSenders(signal) : new Promise<never>(() => {})));
  const last = useRef(false); // keeps the last value while the request is repeated
  if (!may) last.current = false;
  else if (senders.state === 'loaded') last.current = !senders.answer.incomplete && senders.answer.value !== 'others';
  return last.current;
}
