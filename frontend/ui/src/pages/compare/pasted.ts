import type { DiffRequest } from '../../api/compare';
import { parseTraceID } from '../../model/ids';

/** Extracts the trace from pasted text. An ID, a traceparent header or a trace URL becomes the ID. Other text with
 * a long run of digits is returned unchanged for the server, which knows the other formats and which traces exist. */
export function pastedTrace(text: string): string | null {
  const bare = text.replace(/^[\s"'`<]+|[\s"'`>,;.]+$/g, '');
  const within = /\/traces?\/([0-9a-f]{1,32})(?:[/?#]|$)/i.exec(bare) ?? /(?:^|[\s:=])[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2}$/i.exec(bare);
  if (/^\d{13,39}$/.test(bare) && bare.length !== 32) return bare; // decimal, or hexadecimal
  const id = parseTraceID(within?.[1] ?? (bare.length === 36 ? bare.replaceAll('-', '') : bare));
  return id ?? (/\b(0x)?[0-9a-f]{12,32}\b|\b\d{33,39}\b|[\w+/-]{22}==/i.test(text) ? text.trim() : null);
}

/** The texts of the fields that the user has edited. */
export type Typed = { a?: string; b?: string };

/** Returns the comparison that both fields ask for, or else the first field that names no trace. An empty B asks for a
 * typical trace. A span stays chosen only as long as its trace does. */
export function requestOf(shown: DiffRequest, typed: Typed): Partial<DiffRequest> | keyof Typed {
  const a = typed.a === undefined ? shown.a : pastedTrace(typed.a);
  const b = typed.b?.trim() ? pastedTrace(typed.b) : typed.b === undefined ? shown.b : '';
  if (!a) return 'a';
  if (b === null) return 'b';
  return { a, b, span: a === shown.a ? shown.span : '', bSpan: a === shown.a && b === shown.b ? shown.bSpan : '', ago: b ? '' : shown.ago };
}
