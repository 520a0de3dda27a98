import type { View } from './address';
import type { Counting } from '../../api/totals';
import type { ShownRange } from '../../state/range';
import type { Columns } from '../../model/columns';
import type { CountedSpans } from '../../model/counted';
import { usersPart } from '../../model/own-service';
import { spanset } from '../../model/traceql';
import { narrow, type QueryParts } from '../../model/traceql-query';

/** The state that all panels of Explore share. */
export interface Scene extends View {
  parts: QueryParts;
  range: ShownRange;
  /** The time range, divided into columns. */
  columns: Columns;
  /** Like range.version, but for expensive requests. It changes less often in live mode. */
  slowVersion: string;
  /** What queries of this time range need in order to count as the other pages do. */
  counting: Promise<Counting>;
  /** Adds a condition to the query. */
  filter: (condition: string) => void;
}

/** Returns the spans of the query in some columns, or those that also meet a condition. */
export function countedOf({ parts }: Scene, { from, to }: Columns, condition?: string): CountedSpans {
  const q = (condition ? narrow(parts.spans, spanset(condition)) : parts.spans) || spanset();
  return { q, what: usersPart(q) || spanset(), time: { start: from, end: to } };
}
