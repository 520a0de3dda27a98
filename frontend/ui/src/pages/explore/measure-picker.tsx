import { useState } from 'preact/hooks';
import { change } from './address';
import { FieldChoice } from './field-choice';
import type { Scene } from './scene';
import { failuresIn } from '../../api/totals';
import { href } from '../../state/router';
import { writeAddress } from '../../model/search-address';
import { formOfTraceQL } from '../../model/search-traceql';
import { defaultField, measureKeys, measureQuery, measures, takesField, withWeights, type Measured } from '../../model/traceql-measure';
import { fieldOf, fieldsOf } from '../../model/traceql-query';

/** Picks a measure and a grouping. Like the filter chips it has no state: each change rewrites the query. */
export function MeasurePicker({ scene, measured }: { scene: Scene; measured?: Measured }) {
  const { parts: { spans, metrics }, range } = scene;
  const show = async (m: Measured): Promise<void> => {
    const failed = m.measure === 'errors' ? failuresIn(await scene.counting) : undefined;
    const query = measureQuery({ ...m, failed });
    // Also if no span is sampled yet, because the query outlasts its time range. Distinct values cannot be weighed.
    change({ q: m.measure === 'distinct' ? query : withWeights(query), by: '', rows: '' });
  };
  const pick = (key: string): void => {
    const measure = measureKeys.find((k) => k === key);
    // A field that suits a count of values is seldom a number.
    const keepsField = measure && measured && defaultField(measure) === defaultField(measured.measure);
    if (measure) show({ spans, by: scene.by, ...measured, measure, field: keepsField ? measured.field : '' });
    else change({ q: spans, by: measured?.by?.includes(',') ? '' : measured?.by ?? '', rows: '' });
  };
  const time = range.lookback ? { lookback: range.lookback } : { lookback: 'custom', start: range.from * 1000, end: range.to * 1000 };
  const search = writeAddress({ ...formOfTraceQL(spans), ...time });
  return (
    <div class="measure-picker">
      <label for="measure">Measure</label>
      <select id="measure" class="select" value={measured?.measure ?? (metrics ? 'typed' : '')} onChange={(e) => pick(e.currentTarget.value)}>
        <option value="">Every span</option>
        {metrics && !measured && <option value="typed">As typed</option>}
        {measureKeys.map((key) => <option key={key} value={key}>{measures[key].title}</option>)}
      </select>
      {measured && takesField(measured.measure) && (
        <FieldPicker id="measure-of" label="of" empty={defaultField(measured.measure)} value={measured.field === defaultField(measured.measure) ? '' : measured.field ?? ''} scene={scene} onPick={(field) => show({ ...measured, field: fieldOf(field) })} />
      )}
      {measured && <FieldPicker id="measure-by" label="grouped by" empty="Nothing" value={measured.by ?? ''} scene={scene} onPick={(by) => show({ ...measured, by: fieldsOf(by) })} />}
      <a class="explore-aside" href={href('/search', search)}>Open in Traces</a>
    </div>
  );
}

interface FieldPickerProps {
  id: string;
  label: string;
  empty: string;
  value: string;
  scene: Scene;
  onPick: (typed: string) => void;
}

function FieldPicker({ id, label, empty, value, scene, onPick }: FieldPickerProps) {
  const [typed, setTyped] = useState<string>();
  const pick = (text: string): void => {
    setTyped(undefined);
    if (text !== value) onPick(text);
  };
  return (
    <form class="field" onSubmit={(e) => { e.preventDefault(); pick(typed ?? value); }}>
      <label for={id}>{label}</label>
      <FieldChoice control={{ id }} value={typed ?? value} empty={empty} spans={scene.parts.spans} time={scene.columns} onChange={setTyped} onPick={pick} />
    </form>
  );
}
