// The fields of the editor's three steps.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { getServices } from '../../api/catalog';
import { getEnvironments } from '../../api/environments';
import { useAnswer } from '../../api/use-answer';
import { useRange } from '../../state/range';
import { currentEnvironment } from '../../state/router';
import { Field } from '../../components/field';
import type { Subject } from '../../model/alert-subject';
import { inputUnits } from '../../model/alerts';
import { environmentWords } from '../../model/environments';
import { findOperation, isApart } from '../../model/roles';
import type { Row } from '../../model/service-map';
import { otherOperations } from '../../model/traceql';
import { chosen, isTraceQL, type Draft, type Mistakes } from './draft';
import type { Measure } from './measures';

export interface Form {
  draft: Draft;
  change: (fields: Partial<Draft>) => void;
  mistakes: Mistakes;
}

type TextKey = { [K in keyof Draft]-?: Draft[K] extends boolean ? never : K }[keyof Draft];

interface FieldProps {
  form: Form;
  of: TextKey;
  label: string;
  hint?: ComponentChildren;
}

function Text({ form, of, label, hint, value = form.draft[of], rows }: FieldProps & { value?: string; rows?: number }) {
  const onInput = (e: Event): void => form.change({ [of]: (e.currentTarget as HTMLInputElement).value });
  return (
    <Field id={`alert-${of}`} label={label} hint={hint} error={form.mistakes[of]}>
      {(control) => (rows ? <textarea {...control} rows={rows} spellcheck={false} value={value} onInput={onInput} /> : <input {...control} autocomplete="off" value={value} onInput={onInput} />)}
    </Field>
  );
}

/** choices maps values to labels. A value that was set through the API is added to them. */
function Choice({ form, of, label, hint, choices }: FieldProps & { choices: Record<string, string> }) {
  const value = form.draft[of] ?? '';
  return (
    <Field id={`alert-${of}`} label={label} hint={hint}>
      {(control) => (
        <select {...control} value={value} onChange={(e) => form.change({ [of]: e.currentTarget.value })}>
          {Object.entries(Object.hasOwn(choices, value) ? choices : { ...choices, [value]: value }).map(([v, text]) => <option key={v} value={v}>{text}</option>)}
        </select>
      )}
    </Field>
  );
}

/** Chooses a service and one of its operations. */
export function ServiceFields({ subject: s, operations, set }: { subject: Subject & { of: 'service' }; operations: Row[]; set: (s: Subject) => void }) {
  const all = useAnswer('services', getServices);
  const names = [...new Set([s.service.name, ...(all.state === 'loaded' ? all.answer.value : [])])].sort();
  const rows: Pick<Row, 'name' | 'kind' | 'role'>[] = operations.filter((r) => r.name !== otherOperations);
  if (s.operation !== undefined && !findOperation(rows, s)) rows.push({ name: s.operation, kind: s.kind });
  const current = findOperation(rows, s);
  const choose = (r?: (typeof rows)[number]): void => set({ ...s, operation: r?.name, kind: r?.kind, role: r?.role });
  return (
    <div class="alert-fields">
      <Field id="alert-service" label="Service" hint={s.service.serviceNamespace && `In the namespace ${s.service.serviceNamespace}`} error={all.state === 'failed' ? all.error.message : undefined}>
        {(control) => (
          <select {...control} value={s.service.name} onChange={(e) => set({ of: 'service', service: { name: e.currentTarget.value } })}>
            {names.map((name) => <option key={name} value={name}>{name || 'Choose a service'}</option>)}
          </select>
        )}
      </Field>
      <Field id="alert-operation" label="Operation">
        {(control) => (
          <select {...control} value={current ? rows.indexOf(current) : -1} onChange={(e) => choose(rows[Number(e.currentTarget.value)])}>
            <option value={-1}>All calls of the service</option>
            {rows.map((r, i) => <option key={i} value={i}>{r.name}{r.kind && ` (${r.kind}${isApart(r.role) ? `, ${r.role}` : ''})`}</option>)}
          </select>
        )}
      </Field>
    </div>
  );
}

/** Chooses an environment, among those that the picker of all pages offers. A tenant with only one does not see it. */
export function EnvironmentField({ form }: { form: Form }) {
  const range = useRange();
  const got = useAnswer('environments', (signal) => getEnvironments(range, '', signal));
  const [first] = useState(form.draft.environment);
  const listed = got.state === 'loaded' ? got.answer.value.environments.map((e) => e.name) : [];
  if (listed.length < 2 && !first && !currentEnvironment()) return null;
  const choices = Object.fromEntries([['', 'All environments together'], ...[...listed, first, currentEnvironment()].filter(Boolean).map((name) => [name, environmentWords(name)])]);
  return <div class="alert-fields"><Choice form={form} of="environment" label="Environment" choices={choices} /></div>;
}

/** Step 1. query is the text of the current choice. */
export function What({ form, measures, query, offers }: { form: Form; measures: Measure[]; query: string; offers: { query: boolean; objective: boolean } }) {
  const { draft, change } = form;
  const option = (key: string, title: string, fields: Partial<Draft>) => (
    <label key={key}><input type="radio" name="choice" checked={draft.choice === key} onChange={() => change({ ...fields, choice: key })} />{title}</label>
  );
  return (
    <>
      <fieldset class="alert-choices">
        <legend class="field-label">Measure</legend>
        {measures.map((m) => option(m.key, m.title, chosen(m)))}
        {offers.query && option('query', 'A query of your own', { query })}
        {offers.objective && option('objective', 'An SLO', {})}
      </fieldset>
      {draft.choice === 'query' ? (
        <>
          <Text form={form} of="query" label="Query" rows={4} hint="PromQL or a TraceQL metrics query, without the threshold. Each series gets its own alert." />
          <div class="alert-fields"><Choice form={form} of="unit" label="Its values are" choices={{ '': 'Numbers', ratio: 'Ratios from 0 to 1', seconds: 'Seconds', rate: 'Rates per second' }} /></div>
        </>
      ) : draft.choice === 'objective'
        ? <p class="quiet">An SLO sets the share of calls that must be good. It alerts when bad calls use up the error budget too fast.</p>
        : query && <details><summary>Query</summary><pre>{query}</pre></details>}
    </>
  );
}

const minutes = { '1m': '1 minute', '5m': '5 minutes', '15m': '15 minutes', '30m': '30 minutes', '1h': '1 hour' };

/** Step 2. proposal explains the values that are proposed for a new rule. */
export function When({ form, query, proposal }: { form: Form; query: string; proposal?: string }) {
  const { draft, change } = form;
  if (draft.choice === 'objective') {
    return (
      <>
        <div class="alert-fields">
          <Text form={form} of="target" label="Good calls, in %" />
          <Text form={form} of="fasterThan" label="Faster than" hint="Optional, such as 300ms" />
          <Choice form={form} of="period" label="Over" choices={{ '1d': '1 day', '7d': '7 days', '28d': '28 days', '30d': '30 days', '90d': '90 days' }} />
          <Text form={form} of="minCalls" label="Minimum calls for an alert" hint="Optional" />
        </div>
        {proposal && <p class="quiet">{proposal}</p>}
        {draft.fasterThan.trim() && <label class="alert-check"><input type="checkbox" checked={draft.ignoreErrors} onChange={(e) => change({ ignoreErrors: e.currentTarget.checked })} />Count only slow calls as bad, not errors</label>}
      </>
    );
  }
  const { name } = inputUnits[draft.unit];
  return (
    <>
      <div class="alert-fields">
        <Choice form={form} of="op" label="Fire if the value is" choices={{ '>': 'above', '<': 'below' }} />
        <Text form={form} of="threshold" label={name ? `Threshold, ${draft.unit === 'rate' ? '' : 'in '}${name}` : 'Threshold'} />
        {(draft.choice !== 'query' || isTraceQL(query)) && (
          <Choice form={form} of="window" label="Measured over" choices={minutes} hint={isTraceQL(query) ? 'Checked once in each such period' : 'Checked every minute'} />
        )}
        <Choice form={form} of="wait" label="For" choices={{ '': 'Fire at once', ...minutes }} />
      </div>
      {proposal && <p class="quiet">{proposal}</p>}
    </>
  );
}

/** Step 3. */
export function Name({ form, name }: { form: Form; name: string }) {
  return (
    <>
      <div class="alert-fields">
        <Text form={form} of="name" label="Name" value={name} />
        {form.draft.choice !== 'objective' && <Choice form={form} of="severity" label="Severity" choices={{ critical: 'critical', warning: 'warning', info: 'info', '': 'none' }} />}
      </div>
      <Text form={form} of="summary" label="Summary" hint="Optional. Plain text for the person who is notified." />
      <Text form={form} of="labels" label="Labels" rows={2} hint="Optional. Notifications can be routed by them. One on each line, such as team=payments." />
    </>
  );
}
