import type { OTLPKeyValue, OTLPResourceSpans, OTLPSpan } from '../otlp';
import { textOf } from '../values';
import { kind, statusCode } from './loose';

export const stringPair = (key: string, stringValue: string): OTLPKeyValue => ({ key, value: { stringValue } });

/** Groups Jaeger and Zipkin spans by resource and scope. */
export class Batches {
  readonly all: OTLPResourceSpans[] = [];
  private readonly spans = new Map<OTLPKeyValue[], Map<string, OTLPSpan[]>>();

  /** Adds a span. Resources are compared by object identity. Tags that correspond to OTLP fields are moved from the
   * span's attributes to those fields. */
  add(resource: OTLPKeyValue[], span: OTLPSpan): void {
    const tags = new Map(span.attributes?.map((a) => [a.key, a]));
    const moved = new Set<string>();
    const take = (key: string): string | undefined => (tags.has(key) ? (moved.add(key), textOf(tags.get(key)!.value)) : undefined);
    const scope = { name: take('otel.scope.name') ?? take('otel.library.name'), version: take('otel.scope.version') ?? take('otel.library.version') };
    // Zipkin's error is a message, which may be empty; Jaeger's is true or false.
    const error = take('error');
    const failed = error !== undefined && error !== 'false';
    const code = take('otel.status_code');
    span.status = { code: failed ? 2 : statusCode(code), message: take('otel.status_description') ?? (failed && error !== 'true' ? error : undefined) };
    span.kind ||= kind(take('span.kind'));
    span.traceState = take('w3c.tracestate');
    span.attributes = span.attributes?.filter((a) => !moved.has(a.key));

    if (!this.spans.has(resource)) this.spans.set(resource, new Map());
    const scopes = this.spans.get(resource)!;
    const key = `${scope.name}\0${scope.version}`;
    if (!scopes.has(key)) {
      scopes.set(key, []);
      this.all.push({ resource: { attributes: resource }, scopeSpans: [{ scope, spans: scopes.get(key) }] });
    }
    scopes.get(key)!.push(span);
  }
}
