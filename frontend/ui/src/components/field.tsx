import type { ComponentChildren } from 'preact';

/** The props that connect a control to its label and message. Spread them on the control. */
export interface FieldControl {
  id: string;
  'aria-invalid'?: true;
  'aria-describedby'?: string;
}

interface Props {
  id: string;
  label: string;
  error?: string;
  /** Shown below the control when there is no error. */
  hint?: ComponentChildren;
  /** Beside the label, at the end of its line. */
  aside?: ComponentChildren;
  children: (control: FieldControl) => ComponentChildren;
}

/** A form control with its label and its error message. */
export function Field({ id, label, error, hint, aside, children }: Props) {
  const message = error || hint;
  return (
    <div class={`field ${error ? 'wrong' : ''}`}>
      <div class="field-head">
        <label for={id}>{label}</label>
        {aside}
      </div>
      {children({ id, 'aria-invalid': error ? true : undefined, 'aria-describedby': message ? id + '-message' : undefined })}
      {message && <p class="field-message" id={id + '-message'}>{message}</p>}
    </div>
  );
}
