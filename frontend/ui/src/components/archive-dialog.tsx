import { useEffect, useRef, useState } from 'preact/hooks';
import { archiveTrace, releaseTrace, type Archive, type ArchivedTrace } from '../api/archive';
import { account } from '../state/login';
import { announce } from '../state/announce';
import { href } from '../state/router';
import { clockTime } from '../model/figures';
import { Field } from './field';
import '../styles/archive.css';

interface Props {
  id: string;
  /** The trace's entry, if it is archived. */
  entry?: ArchivedTrace;
  /** Why the user cannot change the archive. */
  readOnly?: string;
  onChange: (now: Archive) => void;
  close: () => void;
}

/** Archives a trace, changes its reason, or releases it. */
export function ArchiveDialog({ id, entry, readOnly, onChange, close }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [reason, setReason] = useState(entry?.reason ?? '');
  const [by, setBy] = useState('');
  const [busy, setBusy] = useState(false);
  const [releasing, setReleasing] = useState(false);
  const [error, setError] = useState<string>();
  const [lacksReason, setLacksReason] = useState(false);
  useEffect(() => dialog.current!.showModal(), []);
  const send = (request: Promise<Archive>, done: string): void => {
    setBusy(true);
    request.then(
      (now) => { dialog.current?.close(); announce(done); onChange(now); },
      (err: Error) => { setBusy(false); setError(err.message); },
    );
  };
  const submit = (e: Event): void => {
    e.preventDefault();
    if (readOnly || busy || releasing) return;
    // The server takes an empty reason for none, and would keep the old one.
    if (entry && !reason.trim()) setLacksReason(true);
    else send(archiveTrace(id, reason, by), entry ? 'Changed the reason' : 'Archived the trace');
  };
  return (
    <dialog ref={dialog} class="archive-dialog" aria-labelledby="archive-title" onClose={close}>
      <form onSubmit={submit}>
        <h2 id="archive-title">{releasing ? 'Release this trace?' : entry ? 'Archived trace' : 'Archive this trace'}</h2>
        {releasing ? <p>If its retention has ended, it is gone for good. Otherwise it stays until then.</p> : (
          <>
            <p>
              {entry ? <>Archived{entry.by && <> by <bdi>{entry.by}</bdi></>}, {clockTime(entry.at)}. It stays</> : 'It will stay'} available by its ID and
              in <a href={href('/archive')}>the archive</a> until somebody releases or deletes it.
            </p>
            {readOnly ? <>{entry?.reason && <p>Reason: <bdi>{entry.reason}</bdi></p>}<p class="quiet">You cannot change the archive: {readOnly}.</p></> : (
              <>
                <Field id="archive-reason" label="Reason" error={lacksReason && !reason.trim() ? 'Enter a reason, or cancel.' : undefined}>
                  {(control) => <input {...control} autofocus maxLength={500} value={reason} placeholder="Incident 42: double charge" onInput={(e) => setReason(e.currentTarget.value)} />}
                </Field>
                {!account && (
                  <Field id="archive-by" label="Your name">
                    {(control) => <input {...control} maxLength={100} autocomplete="name" value={by} onInput={(e) => setBy(e.currentTarget.value)} />}
                  </Field>
                )}
              </>
            )}
          </>
        )}
        {error && <p class="bad" role="alert">{error}</p>}
        <div class="archive-buttons">
          {entry && !readOnly && (
            <button type="button" class="button archive-release" disabled={busy} onClick={() => (releasing ? send(releaseTrace(id), 'Released the trace') : setReleasing(true))}>
              {releasing ? 'Release' : 'Release…'}
            </button>
          )}
          <button type="button" class="button" onClick={() => dialog.current!.close()}>{readOnly ? 'Close' : 'Cancel'}</button>
          {!readOnly && !releasing && <button type="submit" class="button primary" disabled={busy}>{entry ? 'Save' : 'Archive'}</button>}
        </div>
      </form>
    </dialog>
  );
}
