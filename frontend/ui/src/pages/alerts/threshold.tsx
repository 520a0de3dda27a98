import { useState } from 'preact/hooks';
import { saveRule, type StoredAlert, type StoredRule } from '../../api/alerts';
import { announce } from '../../state/announce';
import { refresh } from '../../state/range';
import { Field } from '../../components/field';
import { inputUnits } from '../../model/alerts';
import { inputText, parseThreshold, thresholdMistake } from '../alert/draft';
import { Dialog } from './dialog';

interface Props {
  rule: StoredRule;
  alert: StoredAlert;
}

/** Changes the threshold of a stored alert, and nothing else. */
export function ThresholdButton(props: Props) {
  // The dialog keeps the revision that it was opened with, so it cannot overwrite a later one.
  const [edited, setEdited] = useState<Props>();
  return (
    <>
      <button type="button" class="button" onClick={() => setEdited(props)}>Threshold</button>
      {edited && <ThresholdDialog {...edited} close={() => setEdited(undefined)} />}
    </>
  );
}

function ThresholdDialog({ rule, alert, close }: Props & { close: () => void }) {
  const unit = alert.unit ?? '';
  const [text, setText] = useState(inputText(unit, alert.threshold));
  const [error, setError] = useState('');
  const save = (e: Event): void => {
    e.preventDefault();
    const dialog = (e.target as Element).closest('dialog');
    const threshold = parseThreshold(unit, text);
    const mistake = thresholdMistake(unit, alert.op, threshold);
    setError(mistake ?? '');
    if (mistake || threshold === null) return;
    void saveRule({ ...rule, alert: { ...alert, threshold } }).then(() => {
      announce(`Saved ${rule.name}`);
      dialog?.close();
    }, (err: Error) => setError(err.message)).finally(refresh);
  };
  return (
    <Dialog title={rule.name} dismiss="Cancel" close={close} action={<button type="submit" form="threshold" class="button primary">Save</button>}>
      <form id="threshold" class="alert-fields" onSubmit={save}>
        <Field id="threshold-value" label={`Fire ${alert.op === '>' ? 'above' : 'below'}${unit && ` (${inputUnits[unit].name})`}`} error={error}>
          {(control) => <input {...control} class="select" value={text} onInput={(e) => setText(e.currentTarget.value)} />}
        </Field>
      </form>
    </Dialog>
  );
}
