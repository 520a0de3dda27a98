import { useRef, useState } from 'preact/hooks';
import type { Answer, APIError } from '../../api/http';
import { useOutdated } from '../../api/outdated';
import { getPasted, getSummaries } from '../../api/summaries';
import { getSummariesByID } from '../../api/summaries-by-id';
import { getCounting, type Counting } from '../../api/totals';
import { currentEnvironment, currentLocation } from '../../state/router';
import { useStore } from '../../state/store';
import { hidesOwnService } from '../../components/tenant';
import { present } from '../../model/clock';
import { otherSpans } from '../../model/own-service';
import { useAnswer } from '../../api/use-answer';
import { writeAddress, type SearchAddress } from '../../model/search-address';
import { checkForm, type SearchForm } from '../../model/search-form';
import { searchTraceQL } from '../../model/search-traceql';
import type { Listing, Pasted, Sort, TraceSummary } from '../../model/summaries';
import { lookBack, type Covered, type LookedBack } from './look-back';
import { newestFirst } from './newest-first';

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
  /** The TraceQL that stands in for the form's if that has no conditions, to leave Clew's own spans out. */
  implied?: string;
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
  /** Whether found has only the newest traces, because the search still runs or has failed. */
  preview: boolean;
  error: APIError | null;
  again: () => void;
}

// The last result is cached after the page unmounts. Going back from a trace immediately shows the same list,
// although "the last hour" has moved since.
let kept: Answer<Found> | null = null;

/** Runs the search in the URL. A new search cancels the previous one, and so does a new version of the time range. */
export function useSearch(address: SearchAddress, version: string): Search {
  const key = address.traceIDs.length > 0 ? address.traceIDs.join() : `${JSON.stringify(currentEnvironment())} ${address.sort} ${writeAddress(address.form)} ${address.find}`;
  const valid = address.traceIDs.length > 0 || checkForm(address.form, present()).errors === null;
  const hidesOwn = useStore(hidesOwnService);
  const last = useRef<Answer<Found> | null>(null);
  const [further, setFurther] = useState<Covered | null>(null);
  const [newest, setNewest] = useState<Answer<Found> | null>(null);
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
    setNewest(null);
    // A refresh keeps its whole list on the page.
    return have ? Promise.resolve(have) : find(address, key, signal, setFurther, last.current?.value.key === key ? null : setNewest);
  });
  if (answer.state === 'loaded') last.current = kept = answer.answer;
  const running = valid && answer.state === 'loading';
  const current = last.current?.value.key === key;
  const error = answer.state === 'failed' ? answer.error : null;
  useOutdated(last.current?.value.at, current ? error : null, answer.again);
  const preview = !current && newest?.value.key === key;
  return {
    valid, running, error, preview,
    current: current || preview,
    further: running ? further : null,
    found: preview ? newest : last.current,
    again: answer.again,
  };
}

type Listed = Listing & Pick<Counting, 'overruled'>;

async function find(
  address: SearchAddress, key: string, signal: AbortSignal, onStep: (to: Covered) => void, onNewest: ((found: Answer<Found>) => void) | null,
): Promise<Answer<Found>> {
  const at = present();
  const { form, sort } = address;
  const common = { key, at, form, sort, missing: [], keys: [], more: false, traceQL: '' };
  if (address.traceIDs.length > 0) {
    const { value, incomplete } = await getSummariesByID(address.traceIDs, signal);
    return { value: { ...common, list: value.found, missing: value.missing }, incomplete };
  }
  const query = { ...checkForm(form, at).query!, sort };
  if (address.find) {
    const ofPasted = ({ value, incomplete }: Answer<Pasted>): Answer<Found> => ({
      value: { ...common, list: value.traces, keys: value.keys, more: value.more, traceQL: value.query, pasted: { covered: null, stopped: '', ...value } }, incomplete,
    });
    const first = await newestFirst(query, signal, (startMin, s) => getPasted(address.find, { ...query, startMin }, s), onNewest && ((a) => onNewest(ofPasted(a))));
    return ofPasted(await lookBack(address.find, first, query, at, signal, onStep));
  }
  const ofOthers = hidesOwnService.get() && ![form.service, form.operation, form.tags, form.q].some((v) => v.trim());
  const asked = ofOthers ? { ...query, q: otherSpans } : query;
  const counting = query.attributes?.error === 'true' ? getCounting({ from: Math.max(query.startMin, 0), to: query.startMax === undefined ? at : query.startMax + 1 }) : undefined;
  const ask = async (startMin: number, s: AbortSignal): Promise<Answer<Listed>> => {
    const answer = await getSummaries({ ...asked, startMin }, s);
    return { ...answer, value: { ...answer.value, overruled: (await counting)?.overruled } };
  };
  const ofListing = ({ value, incomplete }: Answer<Listed>): Answer<Found> => {
    // If the user has asked for no span, none is shown as the match.
    const list = ofOthers && !form.narrow ? value.traces.map((t) => ({ ...t, match: undefined })) : value.traces;
    const keys = ofOthers ? [] : value.keys;
    return { value: { ...common, list, keys, implied: ofOthers ? otherSpans : undefined, more: value.more, traceQL: searchTraceQL(asked, keys, value.overruled) }, incomplete };
  };
  return ofListing(await newestFirst(query, signal, ask, onNewest && ((a) => onNewest(ofListing(a)))));
}
