import { href } from '../../state/router';
import { matchToShow } from '../../model/results';
import type { TraceSummary } from '../../model/summaries';

/** Returns the URL that opens a listed trace, at the spans that the search URL names, at the origin of its failure, or
 * else at the matching span. */
export function traceHref(t: TraceSummary, named?: string): string {
  const byID = t.match?.found?.some((f) => f.key === 'span:id');
  // Open the root span's details only to show a value that was searched for.
  const span = (!byID && t.opensAt) || (t.match?.found ? t.match : matchToShow(t))?.spanId;
  return href('/trace/' + t.traceId, named ? { uiFind: named } : span ? { span } : undefined);
}
