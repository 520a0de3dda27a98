export interface Sort<K> {
  by: K;
  /** Largest first, or A to Z for text. */
  down: boolean;
}

/** Compares numbers or text. */
export function compare(a: number | string, b: number | string): number {
  return typeof a === 'number' && typeof b === 'number' ? a - b : String(a) < String(b) ? -1 : String(a) > String(b) ? 1 : 0;
}

/** Encodes a sort order for the URL: "name", or "-count" for descending. */
export const writeSort = (s: Sort<string>): string => (s.down ? '-' : '') + s.by;

/** Decodes a sort order. An unknown column falls back to `otherwise`, descending. */
export function readSort<K extends string>(text: string, columns: K[], otherwise: K): Sort<K> {
  const by = columns.find((c) => c === text.replace(/^-/, ''));
  return by ? { by, down: text.startsWith('-') } : { by: otherwise, down: true };
}
