import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { FieldChoice } from './field-choice';
import { listNote } from '../../api/completeness';
import { getFields, getValues } from '../../api/span-fields';
import { useAnswer } from '../../api/use-answer';
import { Combobox } from '../../components/combobox';
import { Field } from '../../components/field';
import { comparisons, fieldOf, isDuration, plainValue, readComparison, readWithout, valueOf, without } from '../../model/traceql-query';

interface Props {
  /** The condition to edit, or empty for a new one. */
  condition: string;
  /** The spans that match the other chips. */
  others: string;
  time: { from: number; to: number };
  onDone: (condition: string) => void;
  onCancel: () => void;
}

/** Unlike `!=` it keeps the spans that lack the field. */
const isNot = 'is not';

/** Returns a value as the user would type it: without quotes, unless that would change its type. */
const typedAs = (field: string, value: string): string => (plainValue(value) && valueOf(field, '=', plainValue(value)) === value ? plainValue(value) : value);

export function FilterForm({ condition, others, time, onDone, onCancel }: Props) {
  const not = readWithout(condition);
  const was = not ?? readComparison(condition);
  const [name, setName] = useState(was?.field ?? '');
  const [chosen, setChosen] = useState(not ? isNot : was?.operator ?? '');
  const [value, setValue] = useState(was ? typedAs(was.field, was.value) : '');
  const field = fieldOf(name);
  const operator = chosen || (isDuration(field) ? '>' : '=');
  useLayoutEffect(() => document.getElementById(was ? 'filter-value' : 'filter-field')!.focus(), []);

  const values = useAnswer(`${field} ${value}`, async () => {
    // Fetch values only for a complete field name, not for every prefix.
    const known = (await getFields(others, time)).value.some((f) => f === field || (field.startsWith('.') && f.endsWith(field)));
    return known ? getValues(field, others, time, value) : { value: [], incomplete: null };
  });
  const found = values.state === 'loaded' ? values.answer.value : null;
  const note = values.state === 'loaded' ? listNote(values.answer.incomplete) : values.state === 'failed' ? values.error.message : undefined;
  const choices = useMemo(() => (found ?? []).map((v) => ({ value: typedAs(field, v) })), [found]);

  const submit = (e: Event): void => {
    e.preventDefault();
    if (!field) return document.getElementById('filter-field')!.focus();
    if (!value.trim()) return onDone(`${field} ${operator === isNot || operator === '!=' ? '=' : '!='} nil`);
    const literal = valueOf(field, operator, value);
    onDone(operator === isNot ? without(`${field} = ${literal}`) : `${field} ${operator} ${literal}`);
  };
  return (
    <form class="panel filter-form" aria-label="Filter" onSubmit={submit} onKeyDown={(e) => e.key === 'Escape' && onCancel()}>
      <Field id="filter-field" label="Attribute">
        {(control) => <FieldChoice control={control} value={name} empty="Choose an attribute" spans={others} time={time} onChange={setName} />}
      </Field>
      <Field id="filter-operator" label="Operator">
        {(control) => (
          <select {...control} value={operator} onChange={(e) => setChosen(e.currentTarget.value)}>
            {['=', isNot, ...comparisons.slice(1)].map((o) => <option key={o} value={o}>{o}</option>)}
          </select>
        )}
      </Field>
      <Field id="filter-value" label="Value">
        {(control) => <Combobox control={control} value={value} choices={choices} empty="Any value" note={note} onChange={setValue} />}
      </Field>
      <button type="submit" class="button primary">{was ? 'Change' : 'Add'}</button>
      <button type="button" class="button" onClick={onCancel}>Cancel</button>
    </form>
  );
}
