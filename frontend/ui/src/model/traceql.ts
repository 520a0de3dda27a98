// Builds TraceQL. Names and values come from users' spans, so they are always quoted or escaped as needed.

const escapes: Record<string, string> = { '\\': '\\\\', '"': '\\"', '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Quotes a string for TraceQL. */
export const quote = (text: string): string => `"${text.replace(/[\\"\n\r\t]/g, (c) => escapes[c])}"`;

/** An attribute with its scope: span.http.route, span."user name". */
export const attribute = (scope: string, name: string): string =>
  `${scope}.${/^[A-Za-z_][\w.\-/]*$/.test(name) ? name : `"${name.replace(/[\\"]/g, '\\$&')}"`}`;

export const ofService = (name: string): string => `resource.service.name = ${quote(name)}`;

/** The operation into which the rare operations of a service with very many are folded. */
export const otherOperations = '<other>';

/** Returns the condition for an operation. It is empty for otherOperations, which no condition selects. */
export const ofOperation = (name: string): string => (name === otherOperations ? '' : `span:operation = ${quote(name)}`);

/** Returns the condition for failed spans. The status is cheaper to test, and is enough unless the server says otherwise. */
export const failedCondition = (byOutcome: boolean): string => (byOutcome ? 'span:outcome = "failed"' : 'status = error');

/** Reports whether a condition is the server's for failed spans, with the changes that the tenant's rules make. */
export const isOverruledFailure = (condition: string): boolean => /^(\(span:outcome = "failed" \|\| |span:outcome = "failed" && !\()/.test(condition);

const isServerError = (key: string): string => `(span.${key} >= 500 && span.${key} < 600) || span.${key} =~ "5[0-9][0-9]"`;

/** The condition for failed spans in the rules and links of release 0.5.0 and earlier. It is frozen. */
export const failedBeforeOutcomes = `(status = error || (kind = server && status = unset && (${isServerError('http.response.status_code')} || (span.http.response.status_code = nil && (${isServerError('http.status_code')})))))`;

/** Joins alternatives. `&&` and `||` have equal precedence, so only the first may contain `&&`. */
export const anyOf = (conditions: string[]): string => (conditions.length > 1 ? `(${conditions.join(' || ')})` : conditions.join(''));

/** Returns the condition for the spans of a version. The server sends it, because a mesh names versions in its own way. */
export const ofVersion = (v: { name: string; condition?: string }): string => v.condition ?? `resource.service.version = ${v.name ? quote(v.name) : 'nil'}`;

/** Spans that meet all conditions; empty ones are left out. */
export function spanset(...conditions: string[]): string {
  const all = conditions.filter(Boolean).join(' && ');
  return all ? `{ ${all} }` : '{ }';
}
