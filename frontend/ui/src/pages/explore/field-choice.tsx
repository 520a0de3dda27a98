import { useMemo, useRef, useState } from 'preact/hooks';
import { listNote } from '../../api/completeness';
import { getFields, intrinsicFields } from '../../api/span-fields';
import { useAnswer } from '../../api/use-answer';
import { Combobox } from '../../components/combobox';
import type { FieldControl } from '../../components/field';

interface Props {
  control: FieldControl;
  value: string;
  empty: string;
  /** The spans whose fields are offered. */
  spans: string;
  time: { from: number; to: number };
  onChange: (field: string) => void;
  /** Called when the user picks a suggestion, as opposed to typing. */
  onPick?: (field: string) => void;
}

/** An input for a field name. It fetches the names when it gets the focus. */
export function FieldChoice({ control, value, empty, spans, time, onChange, onPick }: Props) {
  const [wanted, setWanted] = useState(false);
  const fields = useAnswer(`${wanted} ${spans}`, async () => (wanted ? getFields(spans, time) : { value: intrinsicFields, incomplete: null }));
  const names = fields.state === 'loaded' ? fields.answer.value : intrinsicFields;
  const choices = useMemo(() => names.map((name) => ({ value: name })), [names]);
  // The combobox reports picking and typing alike, but only typing fires an input event.
  const typing = useRef(false);
  const changed = (v: string): void => {
    (typing.current || !onPick ? onChange : onPick)(v);
    typing.current = false;
  };
  return (
    <div onFocusIn={() => setWanted(true)} onInputCapture={() => { typing.current = true; }}>
      <Combobox control={control} value={value} choices={choices} empty={empty} note={fields.state === 'loaded' ? listNote(fields.answer.incomplete) : undefined} onChange={changed} />
    </div>
  );
}
