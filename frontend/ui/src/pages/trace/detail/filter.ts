import type { OTLPKeyValue } from '../../../api/otlp';
import { textOf } from '../../../model/values';

/** Whether a text has every word of a filter, in any case. */
export function fits(text: string, filter: string): boolean {
  const lower = text.toLowerCase();
  return filter.toLowerCase().split(/\s+/).every((word) => lower.includes(word));
}

/** The attributes whose key=value fits. */
export const filtered = (list: OTLPKeyValue[] | undefined, filter: string): OTLPKeyValue[] =>
  (filter.trim() ? list?.filter((a) => fits(`${a.key}=${textOf(a.value)}`, filter)) : list) ?? [];

/** The events or links whose name fits, whole, and the others that have attributes that do, with these. */
export function filteredWithin<T extends { name?: string; attributes?: OTLPKeyValue[] }>(list: T[] | undefined, filter: string): T[] {
  return (list ?? []).flatMap((x) => {
    if (fits(x.name ?? '', filter)) return [x];
    const attributes = filtered(x.attributes, filter);
    return attributes.length > 0 ? [{ ...x, attributes }] : [];
  });
}
