import type { Noted } from '../../../model/files/outcomes';

/** Returns the trace in an API response as indented JSON. OTLP is unwrapped from its envelope, so that other tools
 * accept it. Parsing is lossless, because both formats encode large integers as strings. */
export function traceDocument(answer: string, form: 'otlp' | 'jaeger', noted: Noted): string {
  const parsed = JSON.parse(answer) as { result?: object };
  return JSON.stringify({ ...(form === 'otlp' ? (parsed.result ?? parsed) : parsed), ...noted }, null, 2);
}
