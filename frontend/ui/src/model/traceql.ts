// TraceQL that the pages write. Names and values come from users' spans, and
// stay text whatever they hold.

const escapes: Record<string, string> = { '\\': '\\\\', '"': '\\"', '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** A string as TraceQL reads it. */
export const quote = (text: string): string => `"${text.replace(/[\\"\n\r\t]/g, (c) => escapes[c])}"`;

/** An attribute with its scope: span.http.route, span."user name". */
export const attribute = (scope: string, name: string): string =>
  `${scope}.${/^[A-Za-z_][\w.\-/]*$/.test(name) ? name : `"${name.replace(/[\\"]/g, '\\$&')}"`}`;

export const ofService = (name: string): string => `resource.service.name = ${quote(name)}`;

/** Spans that meet all conditions; empty ones are left out. */
export function spanset(...conditions: string[]): string {
  const all = conditions.filter(Boolean).join(' && ');
  return all ? `{ ${all} }` : '{ }';
}
