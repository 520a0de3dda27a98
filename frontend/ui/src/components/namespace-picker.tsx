import { useState } from 'preact/hooks';
import { getNamespaces } from '../api/namespaces';
import { useCached } from '../api/use-cached';
import { setNamespaces, useNamespaces } from '../state/namespaces';
import { useRange } from '../state/range';

/** How long the list waits for the page's own requests, in milliseconds. */
const headStart = 500;

/** The picker for the namespaces of one team. A tenant with one namespace does not see it. */
export function NamespacePicker() {
  const selected = useNamespaces();
  const range = useRange();
  // Until somebody uses the picker, it reads only the newest spans, and is not refreshed.
  const [usedAt, setUsedAt] = useState('');
  const got = useCached('namespaces', `${range.name} ${usedAt}`, async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, usedAt ? 0 : headStart));
    return getNamespaces(range, { recent: String(!usedAt) }, signal);
  });
  const names = got.state === 'loaded' ? got.answer.value.namespaces : [];
  if (names.length < 2 && !selected && !usedAt) return null;
  const others = names.filter((name) => !`,${selected},`.includes(`,${name},`));
  return (
    <div class={`environment-picker ${selected ? 'narrowed' : ''}`}>
      <select class="select" aria-label="Namespaces" value={selected} onFocus={() => setUsedAt(range.version)} onChange={(e) => setNamespaces(e.currentTarget.value)}>
        {[...new Set(['', ...names, selected])].map((name) => <option key={name} value={name}>{name || 'All namespaces'}</option>)}
        {selected && others.length > 0 && <optgroup label="Add">{others.map((name) => <option key={name} value={`${selected},${name}`}>+ {name}</option>)}</optgroup>}
      </select>
    </div>
  );
}
