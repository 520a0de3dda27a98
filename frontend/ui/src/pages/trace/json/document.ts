/** Returns the trace in an API response as indented JSON. OTLP is unwrapped from its envelope, so that other tools
 * accept it. Parsing is lossless, because both formats encode large integers as strings. */
export function traceDocument(answer: string, form: 'otlp' | 'jaeger'): string {
  const parsed = JSON.parse(answer) as { result?: unknown };
  return JSON.stringify(form === 'otlp' ? (parsed.result ?? parsed) : parsed, null, 2);
}
