import { parseTraceID } from '../../model/ids';

/** The trace in what a person pastes. An ID, a traceparent or a trace's URL becomes the ID. Any other text with
 * a long run of digits stays as it is, for the server to read: it knows the other forms, and which traces exist. */
export function pastedTrace(text: string): string | null {
  const bare = text.replace(/^[\s"'`<]+|[\s"'`>,;.]+$/g, '');
  const within = /\/traces?\/([0-9a-f]{1,32})(?:[/?#]|$)/i.exec(bare) ?? /(?:^|[\s:=])[0-9a-f]{2}-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2}$/i.exec(bare);
  if (/^\d{13,39}$/.test(bare) && bare.length !== 32) return bare; // decimal, or hexadecimal
  const id = parseTraceID(within?.[1] ?? (bare.length === 36 ? bare.replaceAll('-', '') : bare));
  return id ?? (/\b(0x)?[0-9a-f]{12,32}\b|\b\d{33,39}\b|[\w+/-]{22}==/i.test(text) ? text.trim() : null);
}
