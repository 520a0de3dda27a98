import { useRef, useState } from 'preact/hooks';
import type { Answer, APIError } from '../../api/http';
import { useOutdated } from '../../api/outdated';
import { getSummaries, type Listing, type Sort, type TraceSummary } from '../../api/summaries';
import { getSummariesByID } from '../../api/summaries-by-id';
import { currentEnvironment, currentLocation } from '../../app/router';
import { useStore } from '../../app/store';
import { hidesOwnService } from '../../app/tenant';
import { otherSpans } from '../../model/own-service';
import { useAnswer } from '../../api/use-answer';
import { writeAddress, type SearchAddress } from '../../model/search-address';
import { checkForm, type SearchForm } from '../../model/search-form';
import { searchTraceQL } from '../../model/search-traceql';
import { lookBack, type Covered, type LookedBack } from './look-back';

/** What a search found. */
export interface Found extends Omit<Listing, 'traces'> {
  /** The key of the search that produced this result. */
  key: string;
  form: SearchForm;
  sort: Sort;
  list: TraceSummary[];
  /** Traces asked for by ID that are not stored. */
  missing: string[];
  /** The same search in TraceQL. Empty for traces listed by ID and for service graph edges. */
  traceQL: string;
  /** The result of looking up pasted text. */
  pasted?: LookedBack;
  /** The time of the request, in milliseconds. */
  at: number;
}

export interface Search {
  /** Whether the URL holds a valid search. */
  valid: boolean;
  running: boolean;
  /** The extended range that is being searched, because the original range had no match for the pasted text. */
  further: Covered | null;
  /** The latest result. While a new search runs, it is the previous search's result. */
  found: Answer<Found> | null;
  /** Whether found belongs to the current URL. */
  current: boolean;
  error: APIError | null;
  again: () => void;
}

// The last result is cached after the page unmounts. Going back from a trace immediately shows the same list,
// although "the last hour" has moved since.
let kept: Answer<Found> | null = null;

/** Runs the search in the URL. A new search cancels the previous one, and so does a new version of the time range. */
export function useSearch(address: SearchAddress, version: string): Search {
  const key = address.traceIDs.length > 0 ? address.traceIDs.join() : `${JSON.stringify(currentEnvironment())} ${address.sort} ${writeAddress(address.form)} ${address.find}`;
  const valid = address.traceIDs.length > 0 || checkForm(address.form, Date.now()).errors === null;
  const hidesOwn = useStore(hidesOwnService);
  const last = useRef<Answer<Found> | null>(null);
  const [further, setFurther] = useState<Covered | null>(null);
  // The cached result that is shown on mount without a request. Undefined before the first render.
  const restored = useRef<Answer<Found> | null | undefined>(undefined);
  if (restored.current === undefined) {
    restored.current = currentLocation().walked && kept?.value.key === key ? kept : null;
    last.current = restored.current;
  }

  const answer = useAnswer(valid ? `${version} ${hidesOwn} ${key}` : '', (signal) => {
    if (!valid) return new Promise<Answer<Found>>(() => {});
    const have = restored.current;
    restored.current = null;
    setFurther(null);
    return have ? Promise.resolve(have) : find(address, key, signal, setFurther);
  });
  if (answer.state === 'loaded') last.current = kept = answer.answer;
  const running = valid && answer.state === 'loading';
  const current = last.current?.value.key === key;
  const error = answer.state === 'failed' ? answer.error : null;
  useOutdated(last.current?.value.at, current ? error : null, answer.again);
  return {
    valid, running, current, error,
    further: running ? further : null,
    found: last.current,
    again: answer.again,
  };
}

async function find(address: SearchAddress, key: string, signal: AbortSignal, onStep: (to: Covered) => void): Promise<Answer<Found>> {
  const at = Date.now();
  const { form, sort } = address;
  const common = { key, at, form, sort, missing: [], keys: [], more: false, traceQL: '' };
  if (address.traceIDs.length > 0) {
    const { value, incomplete } = await getSummariesByID(address.traceIDs, signal);
    return { value: { ...common, list: value.found, missing: value.missing }, incomplete };
  }
  const query = { ...checkForm(form, at).query!, sort };
  if (address.find) {
    const { value, incomplete } = await lookBack(address.find, query, at, signal, onStep);
    return { value: { ...common, list: value.traces, keys: value.keys, more: value.more, traceQL: value.query, pasted: value }, incomplete };
  }
  if (hidesOwnService.get() && ![form.service, form.operation, form.tags, form.q].some((v) => v.trim())) {
    const others = { ...query, q: otherSpans };
    const { value, incomplete } = await getSummaries(others, signal);
    // The user has asked for no span, so none is shown as the match.
    const list = value.traces.map((t) => ({ ...t, match: undefined }));
    return { value: { ...common, list, more: value.more, traceQL: searchTraceQL(others, []) }, incomplete };
  }
  const { value, incomplete } = await getSummaries(query, signal);
  return { value: { ...common, list: value.traces, keys: value.keys, more: value.more, traceQL: searchTraceQL(query, value.keys) }, incomplete };
}
