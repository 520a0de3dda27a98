import { useState } from 'preact/hooks';
import { getArchived, type Archive } from '../../api/archive';
import { useAnswer } from '../../api/use-answer';
import { ArchiveDialog } from '../../components/archive-dialog';
import { Icon } from '../../components/icon';

/** Shows whether a trace is archived, and opens the dialog that changes it. */
export function ArchiveButton({ id }: { id: string }) {
  const got = useAnswer(id, (signal) => getArchived(id, signal));
  const [changed, setChanged] = useState<Archive>();
  const [open, setOpen] = useState(false);
  const now = changed ?? (got.state === 'loaded' ? got.answer.value : undefined);
  const entry = now?.traces[0];
  return (
    <>
      <button type="button" class="text-link archive-button" aria-haspopup="dialog" title={entry?.reason} onClick={() => setOpen(true)}>
        {entry ? <><Icon name="check" />Archived</> : 'Archive'}
      </button>
      {open && got.state !== 'loading' && <ArchiveDialog id={id} entry={entry} readOnly={now?.readOnly} onChange={setChanged} close={() => setOpen(false)} />}
    </>
  );
}
