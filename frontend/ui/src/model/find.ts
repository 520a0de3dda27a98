import { isSpanID } from './ids';
import type { OTLPKeyValue } from './otlp';
import { kindOf, nameOf, serviceOf, type Trace } from './trace';
import { textOf } from './values';

/** A find query: span IDs of which any may match, or words that must all match. */
export type Query = { ids: Set<string> } | { words: string[] };

/** Parses the find field. Double quotes group words. key="value" matches the whole value, and key=value a prefix. A
 * list of span IDs, as in links from search pages, matches each of those spans. */
export function parseQuery(text: string): Query | null {
  const words: string[] = [];
  for (const [word] of text.toLowerCase().matchAll(/(?:[^\s"]|"[^"]*"?)+/g)) {
    const whole = /^[^"]+="[^"]*"$/.test(word);
    const plain = word.replaceAll('"', '');
    if (plain) words.push(whole ? `\n${plain}\n` : plain);
  }
  if (words.length === 0) return null;
  return words.every(isSpanID) ? { ids: new Set(words) } : { words };
}

/** Returns the query that matches exactly the spans with this value. */
export const pairQuery = (key: string, value: string): string => `${key}="${value.replaceAll('"', '')}"`;

/** Joins searchable items, one per line, with a newline before the first and after the last. */
const lines = (parts: string[]): string => `\n${parts.join('\n')}\n`.toLowerCase();

/** Searches within a trace. Each span's searchable text is built on first use and cached. */
export class Finder {
  private readonly t: Trace;
  private readonly texts: (string | undefined)[];
  private readonly resources: string[];
  private readonly scopes: string[];

  constructor(t: Trace) {
    this.t = t;
    this.texts = new Array<string | undefined>(t.count);
    this.resources = t.resources.map((r) => lines(pairs(r.attributes)));
    this.scopes = t.scopes.map((s) => lines([s.name, s.version, ...pairs(s.attributes)]));
  }

  /** Returns the matching spans in order. It yields periodically, so that the caller can let the browser run or
   * abandon the search. */
  *run(q: Query): Generator<void, number[]> {
    const found: number[] = [];
    for (let i = 0; i < this.t.count; i++) {
      if (this.matches(i, q)) found.push(i);
      if (i % 256 === 255) yield;
    }
    return found;
  }

  private matches(i: number, q: Query): boolean {
    if ('ids' in q) return q.ids.has(this.t.spans[i].spanId);
    const text = (this.texts[i] ??= this.textOf(i));
    const resource = this.resources[this.t.resource[i]];
    const scope = this.scopes[this.t.scope[i]];
    return q.words.every((w) => text.includes(w) || resource.includes(w) || scope.includes(w));
  }

  private textOf(i: number): string {
    const s = this.t.spans[i];
    const kind = kindOf(this.t, i);
    const parts = [serviceOf(this.t, i), nameOf(this.t, i), s.spanId, s.parentSpanId ?? '', kind && `kind=${kind}`];
    if (this.t.error[i]) parts.push('error=true', 'status=error');
    if (s.status?.message) parts.push(s.status.message);
    if (s.traceState) parts.push(s.traceState);
    parts.push(...pairs(s.attributes));
    for (const e of s.events ?? []) parts.push(e.name ?? '', ...pairs(e.attributes));
    for (const l of s.links ?? []) parts.push(l.traceId ?? '', l.spanId ?? '', ...pairs(l.attributes));
    return lines(parts);
  }
}

/** Formats attributes as "key=value", so that the search page's syntax also works here. */
const pairs = (list: OTLPKeyValue[] | undefined): string[] => (list ?? []).map((a) => `${a.key}=${textOf(a.value)}`);
