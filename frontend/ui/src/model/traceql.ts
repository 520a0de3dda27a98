// Builds TraceQL. Names and values come from users' spans, so they are always quoted or escaped as needed.

const escapes: Record<string, string> = { '\\': '\\\\', '"': '\\"', '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Quotes a string for TraceQL. */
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
