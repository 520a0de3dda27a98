import { layOutJSON } from './json';
import type { Piece } from './piece';
import { layOutSQL } from './sql';
import { layOutStack } from './stack';

export interface LaidOut {
  language: 'JSON' | 'SQL' | 'stack trace';
  pieces: Piece[];
}

/** Longer text is not formatted, because that would block the page. */
const longest = 100_000;

/** JSON this short is read more easily in one line. */
const shortest = 24;

/** Many loggers print a stack trace into the body of a record. */
const mayBeStack = (key: string, text: string): boolean => /stack|traceback|backtrace/i.test(key) || (key === 'log.body' && /\n[ \t]+(?:at |File ")/.test(text));

/** Formats an attribute value if it is JSON, SQL or a stack trace. */
export function layOut(key: string, text: string): LaidOut | null {
  if (text.length > longest) return null;
  const as = (language: LaidOut['language'], pieces: Piece[] | null | false): LaidOut | null => (pieces ? { language, pieces } : null);
  return as('JSON', text.length >= shortest && layOutJSON(text))
    ?? as('stack trace', mayBeStack(key, text) && layOutStack(text))
    ?? as('SQL', /sql|statement|^db\.query(\.text)?$/i.test(key) && layOutSQL(text));
}

/** Returns the first lines of formatted text, up to a number of characters. */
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
