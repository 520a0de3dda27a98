// A TraceQL tokenizer that mirrors querier/traceql/lex.go. Unlike the server, it accepts any text, because it runs
// while the user types.
import { capitalized } from './format';

export type TokenKind = 'field' | 'string' | 'number' | 'constant' | 'word' | 'operator' | 'bracket' | 'comment' | 'other';

export interface Token {
  kind: TokenKind;
  text: string;
  from: number;
  to: number;
}

export const statuses = ['error', 'ok', 'unset'];
export const kinds = ['server', 'client', 'producer', 'consumer', 'internal', 'unspecified'];

const constants = new Set(['nil', 'true', 'false', 'minInt', 'maxInt', ...statuses, ...kinds]);
const intrinsics = new Set([
  'duration', 'name', 'status', 'statusMessage', 'kind', 'traceDuration', 'rootName', 'rootServiceName', 'nestedSetLeft', 'nestedSetRight', 'nestedSetParent',
]);

const scope = '(?:span|resource|event|link|instrumentation)';
const attributeName = String.raw`(?:"(?:[^"\\]|\\.)*"?|[^\s{}()=~!<>&|^,"])*`;

/** The first matching rule wins. */
const grammar: [TokenKind, RegExp][] = [
  ['comment', /\/\/.*|\/\*[^]*?(?:\*\/|$)/y],
  ['string', /"(?:[^"\\]|\\.)*"?|`[^`]*`?/y],
  ['number', /\.?\d(?:[eE][+-]\d|[\p{L}\d._])*/uy],
  ['field', /(?:parent\.)?[a-z]+:\w*/y],
  ['field', new RegExp(`(?:parent|${scope})?\\.${attributeName}`, 'y')],
  ['word', /[\p{L}_][\p{L}\d_]*/uy],
  ['bracket', /[{}(),]/y],
  ['operator', /&&|\|\||[!&]?(?:>>|<<)|[=!]~|[!<>]=|[!&][<>~]|[=<>~!|+\-*/%^]/y],
  ['other', /[^]/uy],
];

export function tokenize(text: string): Token[] {
  const tokens: Token[] = [];
  for (let from = 0; from < text.length;) {
    if (/\s/.test(text[from])) {
      from++;
      continue;
    }
    for (const [kind, pattern] of grammar) {
      pattern.lastIndex = from;
      const found = pattern.exec(text)?.[0];
      if (!found) continue;
      const known = kind !== 'word' ? kind : intrinsics.has(found) ? 'field' : constants.has(found) ? 'constant' : kind;
      tokens.push({ kind: known, text: found, from, to: from + found.length });
      from += found.length;
      break;
    }
  }
  return tokens;
}

/** Returns the tokens without white space and comments. */
export const words = (text: string): Token[] => tokenize(text).filter((t) => t.kind !== 'comment');

/** Joins tokens into one line of text, without comments. */
export const spell = (tokens: Token[]): string => tokens.map((t, i) => (i > 0 && tokens[i - 1].to < t.from ? ' ' : '') + t.text).join('');

/** Splits tokens at each separator that is outside all brackets. */
export function splitAt(tokens: Token[], separator: string): Token[][] {
  const parts: Token[][] = [[]];
  let depth = 0;
  for (const t of tokens) {
    if (t.text === '(' || t.text === '{') depth++;
    if (t.text === ')' || t.text === '}') depth--;
    if (depth === 0 && t.text === separator) parts.push([]);
    else parts.at(-1)!.push(t);
  }
  return parts;
}

/** A syntax error from the server, with its position in the query. */
export interface QuerySyntaxError {
  from: number;
  to: number;
  message: string;
}

/** Places an error by its Clew-Error-Position header, such as "line=2; column=3". Returns null without one. */
export function readSyntaxError(query: string, position: string | null, body: string): QuerySyntaxError | null {
  const m = /^line=(\d+); column=(\d+)/.exec(position ?? '');
  if (!m) return null;
  const lines = query.split('\n');
  const line = Math.min(Number(m[1]), lines.length) - 1;
  // The server counts code points, but JavaScript counts UTF-16 units.
  const from = [...lines.slice(0, line), [...lines[line]].slice(0, Number(m[2]) - 1).join('')].join('\n').length;
  const to = tokenize(query).find((t) => t.from <= from && from < t.to)?.to ?? from;
  const message = body.trim().replace('parameter q: ', '');
  return { from, to, message: capitalized(message) };
}
