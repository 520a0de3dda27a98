import { refresh } from '../../state/range';
import { currentLocation, href, navigate } from '../../state/router';
import { Field } from '../../components/field';
import { Segmented } from '../../components/segmented';
import { slowestPercent, type View } from './address';

/** Changes what is broken down, with an entry in the browser's history. */
function ask(changes: Record<string, string>): void {
  const query = new URLSearchParams(currentLocation().query);
  for (const [name, value] of Object.entries({ ...changes, zoom: '' })) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  navigate(href(currentLocation().path, query));
}

/** The choice of the selection, and of what it is compared with. */
export function Controls({ view, versions }: { view: View; versions: string[] }) {
  const hasSubject = Boolean(view.service || view.selection.dependency);
  const submit = (e: SubmitEvent): void => {
    e.preventDefault();
    refresh();
    ask(Object.fromEntries(new FormData(e.currentTarget as HTMLFormElement)) as Record<string, string>);
  };
  const query = (name: 'q' | 'baseline', label: string) => (
    <Field id={`breakdown-${name}`} label={label}>
      {(control) => (
        <input {...control} key={view[name]} name={name} class="mono" defaultValue={view[name]} autocomplete="off" autocapitalize="off" spellcheck={false}
          placeholder={hasSubject ? '{ span.http.response.status_code = 200 }' : '{ resource.service.name = "cart" && kind = server }'} />
      )}
    </Field>
  );
  const version = (name: 'version' | 'baselineVersion', label: string) => (
    <Field id={`breakdown-${name}`} label={label}>
      {(control) => (
        <select {...control} value={view[name]} onChange={(e) => ask({ baselineVersion: '', [name]: e.currentTarget.value })}>
          {[...new Set([...versions, view[name]])].filter(Boolean).map((v) => <option key={v} value={v}>{v}</option>)}
        </select>
      )}
    </Field>
  );
  return (
    <form class="breakdown-controls" aria-label="Selection" onSubmit={submit}>
      <div class="breakdown-choices">
        <Segmented<View['compare']> label="Comparison" value={view.compare} onChange={(compare) => ask({ compare })} choices={[
          { value: '', label: 'All requests' },
          { value: 'slowest', label: `Slowest ${slowestPercent} %`, what: 'Compare the slowest requests with the others' },
          view.before
            ? { value: 'before', label: 'Before the incident', what: 'Compare with an earlier time without incidents' }
            : { value: 'before', label: 'Previous period', what: 'Compare with an equally long time before this range' },
          ...(view.service ? [{ value: 'version' as const, label: 'Versions', what: 'Compare two versions of the service' }] : []),
          { value: 'query', label: 'Another query', what: 'Compare with the spans of a second query' },
        ]} />
        <label title="Start at the root of each trace instead of at the selected span">
          <input type="checkbox" checked={view.wholeTraces} onChange={(e) => ask({ wholeTraces: e.currentTarget.checked ? 'true' : '' })} /> Whole traces
        </label>
        {view.service && (
          <label title="Also start at spans of other kinds than the calls that this page counts, such as background jobs">
            <input type="checkbox" checked={view.allSpans} onChange={(e) => ask({ allSpans: e.currentTarget.checked ? 'true' : '' })} /> All span kinds
          </label>
        )}
      </div>
      <div class="breakdown-fields">
        {query('q', hasSubject ? 'Narrow with TraceQL' : 'TraceQL')}
        {view.compare === 'query' && query('baseline', 'TraceQL of the baseline')}
        {view.compare === 'version' && view.baselineVersion && <>{version('version', 'Version')}{version('baselineVersion', 'Baseline version')}</>}
        <button type="submit" class="button">Run</button>
      </div>
    </form>
  );
}
