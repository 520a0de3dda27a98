import type { TraceSummary } from '../../api/summaries';
import { href } from '../../app/router';
import { matchToShow } from '../../model/results';

/** Where a trace of a list opens: at the spans that the address has named, or at the one that it was found by. */
export function traceHref(t: TraceSummary, named?: string): string {
  // The root is opened only to show a value that was asked for.
  const span = (t.match?.found ? t.match : matchToShow(t))?.spanId;
  return href('/trace/' + t.traceId, named ? { uiFind: named } : span ? { span } : undefined);
}
