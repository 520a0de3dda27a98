import type { OTLPKeyValue } from '../../../model/otlp';
import { textOf } from '../../../model/values';

/** Reports whether a text contains every word of the filter, ignoring case. */
export function fits(text: string, filter: string): boolean {
  const lower = text.toLowerCase();
  return filter.toLowerCase().split(/\s+/).every((word) => lower.includes(word));
}

/** Returns the attributes whose key=value matches the filter. */
export const filtered = (list: OTLPKeyValue[] | undefined, filter: string): OTLPKeyValue[] =>
  (filter.trim() ? list?.filter((a) => fits(`${a.key}=${textOf(a.value)}`, filter)) : list) ?? [];

/** Filters events or links. An item whose name matches is kept whole. An item with matching attributes keeps only
 * those attributes. */
export function filteredWithin<T extends { name?: string; attributes?: OTLPKeyValue[] }>(list: T[] | undefined, filter: string): T[] {
  return (list ?? []).flatMap((x) => {
    if (fits(x.name ?? '', filter)) return [x];
    const attributes = filtered(x.attributes, filter);
    return attributes.length > 0 ? [{ ...x, attributes }] : [];
  });
}
