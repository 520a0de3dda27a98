import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { getOperations, getServices, type Operation } from '../../api/catalog';
import { listNote } from '../../api/completeness';
import { useAnswer, type Loaded } from '../../api/use-answer';
import { announce } from '../../state/announce';
import { useShortcuts } from '../../state/keyboard';
import { useRange } from '../../state/range';
import { href } from '../../state/router';
import { Combobox } from '../../components/combobox';
import { Field } from '../../components/field';
import { Icon } from '../../components/icon';
import { ServiceName } from '../../components/service-name';
import { present } from '../../model/clock';
import type { Choice } from '../../model/complete';
import { parseTraceID } from '../../model/ids';
import { writeAddress } from '../../model/search-address';
import { checkForm, emptyForm, timeOf, type FormErrors, type SearchForm } from '../../model/search-form';
import { parseTags, withTag } from '../../model/tags';

interface Props {
  /** The search in the URL. A new URL replaces what the user typed. */
  form: SearchForm;
  onSearch: (form: SearchForm) => void;
}

export function SearchFormPanel({ form: searched, onSearch }: Props) {
  // The app's time control owns the time range, and changing it keeps what the user has typed.
  const form = { ...searched, ...timeOf(emptyForm) };
  const range = useRange();
  const address = writeAddress(form).toString();
  const [draft, setDraft] = useState(form);
  const [seen, setSeen] = useState(address);
  const [shown, setShown] = useState(false); // whether errors are shown; not while a field is first being typed
  const [unfolded, setUnfolded] = useState(false); // the form starts collapsed on narrow screens
  if (seen !== address) {
    setSeen(address);
    setDraft(form);
    setShown(false);
  }
  const element = useRef<HTMLFormElement>(null);
  const fold = useRef<HTMLButtonElement>(null);
  const change = (c: Partial<SearchForm>) => setDraft((d) => ({ ...d, ...c }));

  const services = useAnswer('services', getServices);
  const known = services.state === 'loaded' && services.answer.value.includes(draft.service.trim());
  const operations = useAnswer(known ? JSON.stringify([draft.service.trim(), range.name]) : '', (signal) =>
    (known ? getOperations(draft.service.trim(), range, signal) : Promise.resolve({ value: [], incomplete: null })));

  const serviceChoices = useMemo(() => (services.state === 'loaded' ? services.answer.value.map((value) => ({ value })) : []), [services.state]);
  const operationList = operations.state === 'loaded' ? operations.answer.value : null;
  const operationChoices = useMemo(() => byName(operationList ?? []), [operationList]);

  const write = () => {
    setUnfolded(true);
    element.current?.classList.add('unfolded'); // immediately, because a hidden field cannot take the focus
    element.current?.querySelector<HTMLElement>('input')?.focus();
  };
  useShortcuts('Search form', [
    { keys: ['/'], what: 'Focus the search form', run: write },
  ]);
  // The URL may hold an invalid search. Its errors are shown immediately.
  const unfit = useMemo(() => checkForm(form, present()).errors !== null, [address]);
  const errors: FormErrors = (shown || unfit ? checkForm(draft, present()).errors : null) ?? {};
  const wrong = useRef(false);
  useEffect(() => {
    if (wrong.current) element.current?.querySelector<HTMLElement>('[aria-invalid]')?.focus();
    wrong.current = false;
  });
  const submit = (e: Event) => {
    e.preventDefault();
    const checked = checkForm(draft, present());
    if (!checked.errors) {
      if (fold.current?.offsetParent) fold.current.focus();
      setUnfolded(false);
      return onSearch({ ...draft, ...timeOf(searched) });
    }
    announce('The search is invalid: ' + Object.values(checked.errors)[0]);
    wrong.current = true;
    setShown(true);
    setDraft({ ...draft });
  };
  const tags = parseTags(draft.tags);
  const traceID = /^[0-9a-f]{16,32}$/i.test(draft.tags.trim()) ? parseTraceID(draft.tags) : null;
  return (
    <form class={`search-form ${unfolded || unfit ? 'unfolded' : ''}`} ref={element} onSubmit={submit} noValidate aria-label="Search for traces">
      <button type="button" class="search-fold" ref={fold} aria-expanded={unfolded || unfit} onClick={() => setUnfolded(!unfolded)}>
        <Icon name="filter" />Change the search<Icon name={unfolded || unfit ? 'up' : 'down'} />
      </button>
      <Field id="service" label="Service" error={errors.service}>
        {(control) => (
          <Combobox control={control} value={draft.service} choices={serviceChoices} empty="All services" note={noteOn(services, 'services')}
            render={(name) => <ServiceName name={name} />} onChange={(service) => change({ service })} />
        )}
      </Field>
      <Field id="operation" label="Operation" error={errors.operation}>
        {(control) => (
          <Combobox control={control} value={draft.operation} choices={operationChoices} empty="All operations"
            note={known ? noteOn(operations, 'operations') : 'Choose a service to list its operations.'}
            onChange={(operation) => change({ operation })} />
        )}
      </Field>
      <Field id="tags" label="Attributes" error={errors.tags}
        hint={traceID && <>This is a trace ID: <a href={href('/trace/' + traceID)}>open the trace</a></>}
        aside={(
          <label class="errors-only">
            <input type="checkbox" disabled={'error' in tags} checked={'tags' in tags && tags.tags.error === 'true'}
              onChange={(e) => change({ tags: withTag(draft.tags, 'error', e.currentTarget.checked ? 'true' : null) })} />
            Errors only
          </label>
        )}>
        {(control) => (
          <input {...control} type="text" value={draft.tags} placeholder={'key=value, or a value alone'} autocomplete="off" spellcheck={false}
            onInput={(e) => change({ tags: e.currentTarget.value })} />
        )}
      </Field>
      <div class="pair">
        <Field id="min-duration" label="Min duration" error={errors.minDuration}>
          {(control) => (
            <input {...control} type="text" value={draft.minDuration} placeholder="100ms" autocomplete="off" spellcheck={false}
              onInput={(e) => change({ minDuration: e.currentTarget.value })} />
          )}
        </Field>
        <Field id="max-duration" label="Max duration" error={errors.maxDuration}>
          {(control) => (
            <input {...control} type="text" value={draft.maxDuration} placeholder="1.2s" autocomplete="off" spellcheck={false}
              onInput={(e) => change({ maxDuration: e.currentTarget.value })} />
          )}
        </Field>
      </div>
      {(form.q || draft.q) && (
        <Field id="traceql" label="TraceQL" hint="One more condition. Empty it to remove it.">
          {(control) => <textarea {...control} rows={4} value={draft.q} spellcheck={false} onInput={(e) => change({ q: e.currentTarget.value })} />}
        </Field>
      )}
      <div>
        <label class="same-span">
          <input type="checkbox" aria-describedby="same-span-note" checked={draft.sameSpan} onChange={(e) => change({ sameSpan: e.currentTarget.checked })} />
          In the same span
        </label>
        <p class="search-note" id="same-span-note">
          {draft.sameSpan ? 'One span must meet all conditions, including the duration.' : 'Each condition may hold in any span. The duration is that of the whole trace.'}
        </p>
      </div>
      <Field id="limit" label="Limit" error={errors.limit}>
        {(control) => (
          <input {...control} type="text" inputMode="numeric" value={draft.limit} autocomplete="off" onInput={(e) => change({ limit: e.currentTarget.value })} />
        )}
      </Field>
      <div class="search-buttons">
        <button type="submit" class="button primary">Find traces</button>
        <button type="button" class="button" onClick={() => { setDraft(emptyForm); setShown(false); }}>Clear</button>
      </div>
      <p class="search-note">A trace in a file? <a href={href('/upload')}>Upload it</a></p>
    </form>
  );
}

function noteOn(l: Loaded<unknown>, what: string): string | undefined {
  if (l.state === 'loading') return `Loading ${what}…`;
  return l.state === 'failed' ? `The ${what} cannot be listed: ${l.error.message}` : listNote(l.answer.incomplete);
}

/** Returns one choice per operation name, with all of its span kinds. */
function byName(list: Operation[]): Choice[] {
  const kinds = new Map<string, string[]>();
  for (const o of list) kinds.set(o.name, [...(kinds.get(o.name) ?? []), o.kind]);
  return [...kinds].map(([value, k]) => ({ value, detail: k.join(', ') }));
}
