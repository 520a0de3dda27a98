import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

interface Props {
  title: string;
  /** The label of the button that closes the dialog. */
  dismiss: string;
  action?: ComponentChildren;
  close: () => void;
  children: ComponentChildren;
}

export function Dialog({ title, dismiss, action, close, children }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current!.showModal(), []);
  return (
    <dialog ref={dialog} class="alerts-dialog" aria-label={title} onClose={close}>
      <h2><bdi>{title}</bdi></h2>
      {children}
      <div class="actions">
        <button type="button" class="button" onClick={() => dialog.current!.close()}>{dismiss}</button>
        {action}
      </div>
    </dialog>
  );
}
