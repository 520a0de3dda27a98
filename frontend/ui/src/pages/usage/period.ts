import { plural } from '../../model/format';
import { formatCost } from '../../model/llm';

/** Formats seconds in the largest unit that divides them, such as "90 days". */
export function periodWords(seconds: number): string {
  const [size, unit] = ([[86400, 'day'], [3600, 'hour'], [60, 'minute']] as const).find(([s]) => seconds % s === 0) ?? [1, 'second'];
  return plural(seconds / size, unit);
}

/** Formats the cost of a month. Fractions of a cent decide nothing. */
export const formatMonthly = (cost: number, currency: string): string =>
  (cost > 0 && cost < 0.01 ? `< ${formatCost(0.01, currency)}` : formatCost(Math.round(cost * 100) / 100, currency));
