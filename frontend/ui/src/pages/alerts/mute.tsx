import { useState } from 'preact/hooks';
import { getServices } from '../../api/catalog';
import { getEnvironments } from '../../api/environments';
import { addMute, endMute, useNotifications } from '../../api/notifications';
import { useAnswer } from '../../api/use-answer';
import { announce } from '../../state/announce';
import { refresh, useRange } from '../../state/range';
import { Field } from '../../components/field';
import type { Conditions, Mute, NewMute } from '../../model/answers';
import { clockTime } from '../../model/figures';
import { sentence } from '../../model/format';
import { conditionNames, incidentAlert, isOwnMute, meets, scopeWords } from '../../model/mutes';
import { Dialog } from './dialog';

function useUnmute() {
  const [error, setError] = useState('');
  const unmute = (mute: Mute, done?: () => void): void => void endMute(mute.id).then(() => {
    setError('');
    announce('The mute has ended');
    done?.();
  }, (err: Error) => setError(err.message)).finally(refresh);
  return { unmute, error };
}

/** Mutes the alerts that meet some conditions, or ends their own mute. names are further rules to offer.
 * mutes has the IDs of those that select the alerts. If the user cannot mute, it is absent, or with explains
 * says why. That is for the page of one alert, which has no other word on notifications. */
export function MuteButton({ of, mutes, names = [], explains }: { of: Conditions; mutes?: string[]; names?: string[]; explains?: boolean }) {
  const got = useNotifications();
  const [asks, setAsks] = useState(false);
  const { unmute, error } = useUnmute();
  if (got.state === 'loading') return null;
  if (got.state === 'failed') return explains ? <CannotMute why={got.error.message} /> : null;
  if (!got.answer.value.mayEdit) return explains ? <CannotMute why={sentence(got.answer.value.reason ?? '')} /> : null;
  const own = got.answer.value.mutes.find((m) => isOwnMute(m, of, mutes));
  return (
    <>
      <button type="button" class="button" onClick={() => (own ? unmute(own) : setAsks(true))}>{own ? 'Unmute' : 'Mute'}</button>
      {error && <p class="bad" role="alert">{error}</p>}
      {asks && <MuteDialog given={of} names={names} close={() => setAsks(false)} />}
    </>
  );
}

function CannotMute({ why }: { why: string }) {
  const [asks, setAsks] = useState(false);
  return (
    <>
      <button type="button" class="button" aria-haspopup="dialog" title={why} onClick={() => setAsks(true)}>Mute…</button>
      {asks && (
        <Dialog title="You cannot mute this" dismiss="Close" close={() => setAsks(false)}>
          <p>A mute holds back the messages that Clew sends to its own receivers.</p>
          <p>{why}</p>
        </Dialog>
      )}
    </>
  );
}

export function MuteRow({ mute, mayEdit }: { mute: Mute; mayEdit: boolean }) {
  const { unmute, error } = useUnmute();
  const end = (): void => unmute(mute, () => document.getElementById('main')?.focus());
  return (
    <li aria-label={scopeWords(mute)}>
      <span class="alert-state">Muted</span>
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

/** Stands for no service namespace in the form, where an empty field means all. */
const noNamespace = '<none>';

/** Returns the mute that the fields of the form describe. */
function muteOf(fields: NewMute): NewMute {
  const namespace = fields.serviceNamespace?.trim() || undefined;
  return { ...fields, serviceNamespace: namespace === noNamespace ? '' : namespace };
}

type KnownNames = Partial<Record<keyof NewMute, string[]>>;

/** The names that a mute can have without a question. Until they are loaded, those are the given ones. */
function useKnownNames(given: Conditions): KnownNames {
  const range = useRange();
  const services = useAnswer('services', getServices);
  const environments = useAnswer('environments', (signal) => getEnvironments(range, '', signal));
  return {
    service: [given.service ?? '', ...(services.state === 'loaded' ? services.answer.value : [])],
    environment: [given.environment ?? '', ...(environments.state === 'loaded' ? environments.answer.value.environments.map((e) => e.name) : [])],
  };
}

/** Says why a mute may be a mistake. It is no error, because a rule's label can have any name. */
function doubtOf(mute: NewMute, known: KnownNames): string {
  const set = conditionNames.filter((key) => /[^\s*]/.test(mute[key] ?? ''));
  if (set.length === 0) return 'This selects every alert and incident.';
  const unknown = set.filter((key) => known[key]?.every((name) => !meets(name, mute[key]?.trim() ?? '')));
  return unknown.map((key) => `No known ${key} matches “${mute[key]}”.`).join(' ');
}

function MuteDialog({ given, names, close }: { given: Conditions; names: string[]; close: () => void }) {
  const [fields, setFields] = useState<NewMute>({ ...given, serviceNamespace: given.serviceNamespace === '' ? noNamespace : given.serviceNamespace, for: '1h' });
  const mute = muteOf(fields);
  const known = useKnownNames(given);
  const doubt = doubtOf(fields, known);
  const [saving, setSaving] = useState(false);
  const [error, setError] = useState('');
  const save = (e: Event): void => {
    e.preventDefault();
    if (saving) return;
    setSaving(true);
    const dialog = (e.target as Element).closest('dialog');
    addMute(mute).then((saved) => {
      announce(`Muted until ${clockTime(saved.until)}`);
      dialog?.close(); // which gives the focus back
    }, (err: Error) => {
      setError(err.message);
      setSaving(false);
    }).finally(refresh);
  };
  const set = (key: keyof NewMute, value: string): void => setFields((old) => ({ ...old, [key]: value }));
  const text = (key: keyof NewMute, label: string, placeholder: string) => (
    <Field id={`mute-${key}`} label={label}>
      {(control) => (
        <>
          <input {...control} class="select" list={known[key] && `known-${key}`} placeholder={placeholder} value={fields[key] ?? ''} onInput={(e) => set(key, e.currentTarget.value)} />
          <datalist id={`known-${key}`}>{[...new Set(known[key])].map((name) => <option key={name} value={name} />)}</datalist>
        </>
      )}
    </Field>
  );
  const choice = (key: keyof NewMute, label: string, options: string[][]) => (
    <Field id={`mute-${key}`} label={label}>
      {(control) => (
        <select {...control} class="select" value={fields[key] ?? ''} onChange={(e) => set(key, e.currentTarget.value)}>
          {options.map(([value, words]) => <option key={value} value={value}>{words}</option>)}
        </select>
      )}
    </Field>
  );
  return (
    <Dialog title="Mute notifications" dismiss="Cancel" close={close} action={<button type="submit" form="mute" class="button primary">Mute</button>}>
      <form id="mute" class="alert-fields" onSubmit={save}>
        {choice('for', 'Duration', Object.entries(lengths))}
        {choice('name', 'Alert', [['', 'All'], [incidentAlert, 'Incidents'], ...[...new Set(names)].map((name) => [name, name])])}
        {text('service', 'Service', 'All')}
        {text('serviceNamespace', 'Service namespace', 'All')}
        {text('environment', 'Environment', 'All')}
        {text('severity', 'Severity', 'All')}
        {text('comment', 'Reason', 'Optional')}
      </form>
      {doubt && <label key={doubt} class="alert-check bad"><input type="checkbox" form="mute" required /><span><bdi>{doubt}</bdi> Mute anyway</span></label>}
      <p class="quiet">
        <bdi>{scopeWords(mute)}</bdi> are held back, and sent afterwards if they still fire.
        {mute.name && ` ${mute.name === incidentAlert ? 'Alerts of rules' : 'Incidents'} about the same problem are still sent.`} Alertmanager is not muted.
      </p>
      {error && <p class="bad" role="alert">{error}</p>}
    </Dialog>
  );
}
