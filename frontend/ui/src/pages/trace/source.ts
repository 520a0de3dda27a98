import type { RelatedTrace } from '../../api/links';
import type { OTLPTraces } from '../../api/otlp';
import { href } from '../../app/router';

/** A trace, and where it is from. */
export interface Source {
  id: string;
  traces: OTLPTraces;
  /** The same as JSON. */
  text: string;
  /** The traces of the files that it is from; none for a stored trace. The server is asked nothing about these. */
  file?: { traces: RelatedTrace[]; linking: RelatedTrace[] };
}

/** The address of another trace: in the same files if it is there. */
export function traceHref(from: Source, id: string, span?: string): string {
  const query: Record<string, string> = span ? { span } : {};
  return from.file?.traces.some((t) => t.id === id) ? href('/upload', { trace: id, ...query }) : href(`/trace/${id}`, query);
}
