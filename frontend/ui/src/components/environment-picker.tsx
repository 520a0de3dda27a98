import { useEffect, useRef, useState } from 'preact/hooks';
import { getEnvironments } from '../api/environments';
import { useAnswer } from '../api/use-answer';
import { useRange } from '../state/range';
import { setEnvironment, useEnvironment } from '../state/router';
import { useTenant } from './tenant';
import { environmentWords } from '../model/environments';
import { plural } from '../model/format';
import { Combobox } from './combobox';
import { Field } from './field';

/** No environment has this name, so it can stand for the entry that opens the dialog. */
const another = '<other>';

/** How long typing must pause before environments are searched for, in milliseconds. */
const pause = 250;

/** The picker for the environment that all pages share. A tenant with one environment does not see it. */
export function EnvironmentPicker() {
  const selected = useEnvironment();
  const [finding, setFinding] = useState(false);
  const known = useTenant();
  const names = known.environments.map((e) => e.name);
  if (names.length < 2 && !selected) return null;

  const choose = (select: HTMLSelectElement) => {
    if (select.value !== another) return setEnvironment(select.value);
    select.value = selected;
    setFinding(true);
  };
  return (
    <div class={`environment-picker ${selected ? 'narrowed' : ''}`}>
      <select class="select" aria-label="Environment" value={selected} onChange={(e) => choose(e.currentTarget)}>
        <option value="">All environments</option>
        {[...names, ...(selected && !names.includes(selected) ? [selected] : [])].map((name) => <option key={name} value={name}>{environmentWords(name)}</option>)}
        {Boolean(known.omitted || known.otherSpans) && <option value={another}>Find another…</option>}
      </select>
      {finding && <FindEnvironment close={() => setFinding(false)} />}
    </div>
  );
}

function FindEnvironment({ close }: { close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const range = useRange();
  const [name, setName] = useState('');
  const [sought, setSought] = useState('');
  useEffect(() => dialog.current!.showModal(), []);
  useEffect(() => {
    const timer = setTimeout(() => setSought(name.trim()), pause);
    return () => clearTimeout(timer);
  }, [name]);
  const got = useAnswer(sought, (signal) => getEnvironments(range, sought, signal));
  const found = got.state === 'loaded' ? got.answer.value.environments : [];
  const note = got.state === 'failed' ? got.error.message : got.state === 'loading' ? 'Searching…' : undefined;
  const submit = (e: Event) => {
    e.preventDefault();
    setEnvironment(found.some((f) => f.name === name) ? name : name.trim());
    dialog.current!.close();
  };
  return (
    <dialog ref={dialog} class="custom-range find-environment" aria-label="Find an environment" onClose={close}>
      <form onSubmit={submit}>
        <Field id="environment-name" label="Name of the environment">
          {(control) => <Combobox control={control} value={name} onChange={setName} empty="All environments" note={note}
            choices={found.map((f) => ({ value: f.name, detail: plural(f.spans, 'span') }))} />}
        </Field>
        <div class="actions">
          <button type="button" class="button" onClick={() => dialog.current!.close()}>Cancel</button>
          <button type="submit" class="button primary">Show</button>
        </div>
      </form>
    </dialog>
  );
}
