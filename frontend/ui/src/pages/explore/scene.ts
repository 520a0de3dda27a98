import type { View } from './address';
import type { ShownRange } from '../../app/range';
import type { Columns } from '../../model/heatmap';
import type { QueryParts } from '../../model/traceql-query';

/** What all parts of the page speak of. */
export interface Scene extends View {
  parts: QueryParts;
  range: ShownRange;
  /** The time that is asked for: the range, in whole columns. */
  columns: Columns;
  /** range.version for answers that cost more: while the page is live it changes less often. */
  calmVersion: string;
  /** Adds a condition to the query. */
  filter: (condition: string) => void;
}
