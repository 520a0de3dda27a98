import { useState } from 'preact/hooks';
import { addMute, endMute, type Conditions, type Mute, type NewMute } from '../../api/notifications';
import { announce } from '../../app/announce';
import { Field } from '../../components/field';
import { clockTime } from '../../model/figures';
import { Dialog } from './dialog';

/** Says which alerts a mute selects. */
function scopeWords({ name, service, environment, severity }: Conditions): string {
  return ['All', severity, 'alerts', name && `named ${name}`, service && `of ${service}`, environment && `in ${environment}`].filter(Boolean).join(' ');
}

export function MuteRow({ mute, mayEdit, changed }: { mute: Mute; mayEdit: boolean; changed: () => void }) {
  const [error, setError] = useState('');
  const end = (): Promise<void> => endMute(mute.id).then(() => {
    announce('The mute has ended');
    document.getElementById('main')!.focus();
  }, (err: Error) => setError(err.message)).finally(changed);
  return (
    <li aria-label={scopeWords(mute)}>
      <span class="alert-state pending">Muted</span>
      <div>
        <p>
          <b><bdi>{scopeWords(mute)}</bdi></b>{' '}
          <span class="quiet">until {clockTime(mute.until)}{mute.by && <> · by <bdi>{mute.by}</bdi></>}{mute.comment && <> · <bdi>{mute.comment}</bdi></>}</span>
        </p>
        {mute.warning && <p class="bad">Check it: <bdi>{mute.warning}</bdi>.</p>}
        {error && <p class="bad" role="alert">{error}</p>}
      </div>
      {mayEdit && <button type="button" class="button" onClick={end}>Unmute</button>}
    </li>
  );
}

const lengths = { '30m': '30 minutes', '1h': '1 hour', '4h': '4 hours', '12h': '12 hours', '1d': '1 day', '7d': '7 days' };

export function MuteDialog({ names, close, changed }: { names: string[]; close: () => void; changed: () => void }) {
  const [mute, setMute] = useState<NewMute>({ for: '1h' });
  const [saving, setSaving] = useState(false);
  const [error, setError] = useState('');
  const save = (e: Event): void => {
    e.preventDefault();
    if (saving) return;
    setSaving(true);
    addMute(mute).then((saved) => {
      announce(`Muted until ${clockTime(saved.until)}`);
      close();
    }, (err: Error) => {
      setError(err.message);
      setSaving(false);
    }).finally(changed);
  };
  const set = (key: keyof NewMute, value: string): void => setMute((old) => ({ ...old, [key]: value }));
  const text = (key: keyof NewMute, label: string, placeholder: string) => (
    <Field id={`mute-${key}`} label={label}>
      {(control) => <input {...control} class="select" placeholder={placeholder} value={mute[key] ?? ''} onInput={(e) => set(key, e.currentTarget.value)} />}
    </Field>
  );
  const choice = (key: keyof NewMute, label: string, options: string[][]) => (
    <Field id={`mute-${key}`} label={label}>
      {(control) => (
        <select {...control} class="select" value={mute[key] ?? ''} onChange={(e) => set(key, e.currentTarget.value)}>
          {options.map(([value, words]) => <option key={value} value={value}>{words}</option>)}
        </select>
      )}
    </Field>
  );
  return (
    <Dialog title="Mute notifications" dismiss="Cancel" close={close} action={<button type="submit" form="mute" class="button primary">Mute</button>}>
      <form id="mute" class="alert-fields" onSubmit={save}>
        {choice('for', 'Duration', Object.entries(lengths))}
        {choice('name', 'Alert', [['', 'All'], ['ClewFinding', 'Incidents'], ...[...new Set(names)].map((name) => [name, name])])}
        {text('service', 'Service', 'All')}
        {text('environment', 'Environment', 'All')}
        {text('severity', 'Severity', 'All')}
        {text('comment', 'Reason', 'Optional')}
      </form>
      <p class="quiet"><bdi>{scopeWords(mute)}</bdi> are held back, and sent afterwards if they still fire. Alertmanager is not muted.</p>
      {error && <p class="bad" role="alert">{error}</p>}
    </Dialog>
  );
}
