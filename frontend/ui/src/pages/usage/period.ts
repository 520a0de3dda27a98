import { plural } from '../../model/format';

/** Formats seconds in the largest unit that divides them, such as "90 days". */
export function periodWords(seconds: number): string {
  const [size, unit] = ([[86400, 'day'], [3600, 'hour'], [60, 'minute']] as const).find(([s]) => seconds % s === 0) ?? [1, 'second'];
  return plural(seconds / size, unit);
}
