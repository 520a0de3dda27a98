import { append, newLine, type Piece } from './piece';

/** Indents a JSON object or array, and returns null for anything else. Only white space changes, so large numbers
 * and duplicate keys are preserved. */
export function layOutJSON(text: string): Piece[] | null {
  if (!/^\s*[{[]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  const tokens = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:]+/g)!;
  const out: Piece[] = [];
  let depth = 0;
  tokens.forEach((token, k) => {
    if (token === '{' || token === '[') append(out, token + newLine(++depth));
    else if (token === '}' || token === ']') append(out, newLine(--depth) + token);
    else if (token === ',') append(out, token + newLine(depth));
    else if (token === ':') append(out, ': ');
    else append(out, token, tokens[k + 1] === ':' ? 'key' : /^["{[]/.test(token) ? undefined : 'literal');
  });
  return out;
}
