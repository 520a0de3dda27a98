import { plural } from './format';
import type { Health, Row } from './service-map';

const figures = {
  rate: (r: Row) => r.now.rate,
  errors: (r: Row) => r.now.errors / r.now.calls || 0,
  p50: (r: Row) => r.now.p50,
  p95: (r: Row) => r.now.p95,
};

export type Order = 'change' | 'name' | keyof typeof figures;

export const readOrder = (text: string | null): Order => (text === 'name' || Object.hasOwn(figures, text ?? '') ? (text as Order) : 'change');

/** Sorts names ascending and metrics descending. Sorting by change keeps the server's order. */
export function sortRows(rows: readonly Row[], by: Order): readonly Row[] {
  if (by === 'change') return rows;
  if (by === 'name') return rows.toSorted((a, b) => a.name.localeCompare(b.name));
  return rows.toSorted((a, b) => figures[by](b) - figures[by](a));
}

/** "30 failed waits" for a service that is in trouble by those, which its figures leave out. Otherwise it is empty. */
export const failedWaitsText = ({ now, waits, trouble }: Health): string =>
  (trouble?.includes('failing') && waits && waits.errors > now.errors ? plural(waits.errors, 'failed wait') : '');
