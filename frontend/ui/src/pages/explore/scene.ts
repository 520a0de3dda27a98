import type { View } from './address';
import type { ShownRange } from '../../app/range';
import type { Columns } from '../../model/heatmap';
import type { QueryParts } from '../../model/traceql-query';

/** The state that all panels of Explore share. */
export interface Scene extends View {
  parts: QueryParts;
  range: ShownRange;
  /** The queried time range, aligned to whole columns. */
  columns: Columns;
  /** Like range.version, but for expensive requests. It changes less often in live mode. */
  calmVersion: string;
  /** Adds a condition to the query. */
  filter: (condition: string) => void;
}
