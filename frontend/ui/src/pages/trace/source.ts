import type { RelatedTrace } from '../../api/links';
import type { OTLPTraces } from '../../model/otlp';
import { href } from '../../state/router';

/** A trace, and where it is from. */
export interface Source {
  id: string;
  traces: OTLPTraces;
  /** The same as JSON. */
  text: string;
  /** Set if the server says that the trace may have spans of language models. */
  models?: boolean;
  /** The traces of the uploaded files, if this trace came from a file. No server requests are made for them. */
  file?: { traces: RelatedTrace[]; linking: RelatedTrace[] };
}

/** Returns the URL of another trace, preferring the uploaded files if they contain it. */
export function traceHref(from: Source, id: string, span?: string): string {
  const query: Record<string, string> = span ? { span } : {};
  return from.file?.traces.some((t) => t.id === id) ? href('/upload', { trace: id, ...query }) : href(`/trace/${id}`, query);
}
