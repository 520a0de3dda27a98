import { setNamespaces } from '../../state/namespaces';
import { plural } from '../../model/format';

/** Says how much the picker of namespaces hides. */
export function HiddenNote({ incidents, alerts }: { incidents?: number; alerts?: number }) {
  const parts = [incidents && plural(incidents, 'incident'), alerts && plural(alerts, 'firing alert')].filter(Boolean);
  if (parts.length === 0) return null;
  return <p class="quiet">Hidden: {parts.join(' and ')} in other namespaces. <button type="button" class="button" onClick={() => setNamespaces('')}>Show all namespaces</button></p>;
}
