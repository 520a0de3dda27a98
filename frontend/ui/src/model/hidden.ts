import type { OTLPKeyValue } from './otlp';

/** Reports whether a resource's spans are redacted for a namespace-restricted user. null namespaces means no
 * restriction. */
export function isHidden(namespaces: readonly string[] | null, resource: OTLPKeyValue[]): boolean {
  if (!namespaces) return false;
  const own = resource.find((a) => a.key === 'k8s.namespace.name')?.value?.stringValue;
  return own === undefined || !namespaces.includes(own);
}

/** The maximum number of namespaces to name. The rest are counted. */
const most = 5;

/** "the namespaces cart, checkout and 3 more". */
export function namespaceWords(namespaces: readonly string[]): string {
  if (namespaces.length === 0) return 'no namespace';
  if (namespaces.length === 1) return `the namespace ${namespaces[0]}`;
  const rest = namespaces.length - most;
  return `the namespaces ${rest > 0 ? `${namespaces.slice(0, most).join(', ')} and ${rest} more` : `${namespaces.slice(0, -1).join(', ')} and ${namespaces.at(-1)}`}`;
}

/** "Log records are hidden from you, except in the namespace cart." */
export const hiddenWords = (what: string, namespaces: readonly string[]): string =>
  `${what} are hidden from you${namespaces.length > 0 ? `, except in ${namespaceWords(namespaces)}` : ''}.`;
