import type { Health } from '../api/graph';
import type { Row } from '../api/services';

const figures = {
  rate: (r: Row) => r.now.rate,
  errors: (r: Row) => r.now.errors / r.now.calls || 0,
  p50: (r: Row) => r.now.p50,
  p95: (r: Row) => r.now.p95,
};

export type Order = 'change' | 'name' | keyof typeof figures;

export const readOrder = (text: string | null): Order => (text === 'name' || Object.hasOwn(figures, text ?? '') ? (text as Order) : 'change');

/** Names ascend, figures descend; by change is the order of the server. */
export function sortRows(rows: readonly Row[], by: Order): readonly Row[] {
  if (by === 'change') return rows;
  if (by === 'name') return rows.toSorted((a, b) => a.name.localeCompare(b.name));
  return rows.toSorted((a, b) => figures[by](b) - figures[by](a));
}

/** Whether many calls fail, and more than before: what always fails is no news. */
export const failsMore = ({ now, before, trouble }: Health): boolean =>
  Boolean(trouble?.includes('failing')) && (!before || now.errors / now.calls >= (1.5 * before.errors) / before.calls);
