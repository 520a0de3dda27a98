// Users enter tags as logfmt: space-separated key=value pairs. URLs and the API carry them as an object of
// strings. A value may appear without a key, and a key may be quoted.

export type Tags = Record<string, string>;

export type ParsedTags = { tags: Tags; values: string[] } | { error: string };

const quoted = String.raw`"(?:[^"\\]|\\.)*"`;
const entry = new RegExp(String.raw`^(${quoted}|[^\s="]+)(?:=(${quoted}|[^\s"]*))?(?=\s|$)`);

/** Parses `error=true user.id="a b" "user name"=x ord-4711`. Quoted text is a JSON string. */
export function parseTags(text: string): ParsedTags {
  const tags = new Map<string, string>();
  const values: string[] = [];
  let rest = text.trim();
  while (rest) {
    const m = entry.exec(rest);
    if (!m) return { error: explain(rest) };
    const [first, second] = [m[1], m[2]].map(unquote);
    if (first === null || second === null) return { error: `${m[0]} cannot be read: inside quotes, write \\" for a quote and \\\\ for a backslash.` };
    if (m[2] === undefined) {
      if (first.trim() && !values.includes(first)) values.push(first);
    } else if (tags.has(first)) return { error: `${first} appears twice: use each key only once.` };
    else tags.set(first, second);
    rest = rest.slice(m[0].length).trim();
  }
  return { tags: Object.fromEntries(tags), values };
}

function unquote(raw = ''): string | null {
  try {
    return raw.startsWith('"') ? (JSON.parse(raw) as string) : raw;
  } catch {
    return null;
  }
}

function explain(rest: string): string {
  const word = rest.split(/\s/, 1)[0];
  if (word.startsWith('=')) return `There is no key before ${word}: write key=value without spaces.`;
  if (word.startsWith('"')) return `The quotes in ${word} must enclose a whole key or value.`;
  const at = word.indexOf('=');
  if (word[at + 1] === '"') return `The quotes around the value of ${word.slice(0, at)} must enclose the whole value.`;
  return `${word} cannot be read: put values with quotes or spaces in quotes, as in user.id="a b".`;
}

const word = (text: string): string => (/^[^\s="]+$/.test(text) ? text : JSON.stringify(text));

/** The text that parseTags reads back. */
export const formatTags = (tags: Tags, values: string[] = []): string =>
  [...values.map(word), ...Object.entries(tags).map(([k, v]) => `${word(k)}=${/[\s"]/.test(v) ? JSON.stringify(v) : v}`)].join(' ');

/** Converts the tags in a URL, either a JSON object or logfmt, to logfmt. Numbers and booleans in the object become
 * strings. */
export function tagsFromAddress(text: string): string {
  if (!text.trim().startsWith('{')) return text;
  try {
    const all = Object.entries(JSON.parse(text) as Record<string, unknown>);
    if (all.some(([, v]) => v === null || typeof v === 'object')) return text;
    return formatTags(Object.fromEntries(all.map(([k, v]) => [k, String(v)])));
  } catch {
    return text;
  }
}

/** Adds, replaces or (if value is null) removes one tag. Invalid text is returned unchanged. */
export function withTag(text: string, key: string, value: string | null): string {
  const parsed = parseTags(text);
  if ('error' in parsed) return text;
  const { [key]: _, ...rest } = parsed.tags;
  return formatTags(value === null ? rest : { ...rest, [key]: value }, parsed.values);
}

/** Takes error=true out of some tags. In the web app it selects the failed spans, as badges count them, while Jaeger's tag
 * goes by the status. It stays beside the tags of an edge, which come from the link of a rule that has counted by the status. */
export function withoutErrorsOnly(all: Record<string, string>): { tags: Record<string, string>; failed: boolean } {
  const { error, ...others } = all;
  const failed = error === 'true' && !Object.keys(others).some((key) => key.startsWith('edge.'));
  return { tags: failed ? others : all, failed };
}
