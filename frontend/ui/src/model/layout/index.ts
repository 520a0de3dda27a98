import { layOutJSON } from './json';
import type { Piece } from './piece';
import { layOutSQL } from './sql';
import { layOutStack } from './stack';

export interface LaidOut {
  language: 'JSON' | 'SQL' | 'stack trace';
  pieces: Piece[];
}

/** A longer text is shown as it is: to lay it out would hold up the page. */
const longest = 100_000;

/** JSON this short is read more easily in one line. */
const shortest = 24;

/** The text of an attribute laid out, if it is JSON, SQL or a stack trace. */
export function layOut(key: string, text: string): LaidOut | null {
  if (text.length > longest) return null;
  const as = (language: LaidOut['language'], pieces: Piece[] | null | false): LaidOut | null => (pieces ? { language, pieces } : null);
  return as('JSON', text.length >= shortest && layOutJSON(text))
    ?? as('stack trace', /stack|traceback|backtrace/i.test(key) && layOutStack(text))
    ?? as('SQL', /sql|statement|^db\.query(\.text)?$/i.test(key) && layOutSQL(text));
}

/** The first lines of a text that was laid out, but no more than so many characters. */
export function beginning(pieces: Piece[], lines: number, characters: number): Piece[] {
  let left = pieces.map((p) => p.text).join('').slice(0, characters).split('\n', lines).join('\n').length;
  const out: Piece[] = [];
  for (const p of pieces) {
    if (left <= 0) break;
    out.push({ ...p, text: p.text.slice(0, left) });
    left -= p.text.length;
  }
  return out;
}
