import { append, newLine, type Piece } from './piece';

const set = (words: string): Set<string> => new Set(words.split(' '));

const clauses = set('select from where group order having limit union intersect except values set returning join left right inner full cross natural');
const keywords = set('insert into update delete merge with as on by and or not in is null like between exists distinct case when then else end outer all asc desc offset using for conflict do true false');

/** A clause keyword after one of these words stays on the same line: LEFT OUTER JOIN, DELETE FROM, IS DISTINCT
 * FROM. */
const leading = set('left right inner full cross natural outer delete distinct do');

// Matches comments, strings and quoted names (which truncation may have left open), words, white space and
// anything else.
const token = /--[^\n]*|\/\*[^]*?(?:\*\/|$)|'(?:\\[^]|[^'\\])*'?|"[^"]*"?|`[^`]*`?|\$(\w*)\$[^]*?(?:\$\1\$|$)|[\p{L}\p{N}_$@:.]+|\s+|[^]/gu;

/** Formats SQL with one line per clause and condition, or returns null if the text is not SQL. Only white space
 * between words changes, and none changes if the text already has line breaks. */
export function layOutSQL(text: string): Piece[] | null {
  if (!/^\s*(?:\/\*(?:[^*]|\*(?!\/))*\*\/\s*|--[^\n]*\n\s*)*\(?(?:select|insert|update|delete|with|merge|upsert|replace|create|alter|explain)\s/i.test(text)) return null;
  const tokens = text.trim().match(token)!;
  const keep = text.trim().includes('\n');
  const out: Piece[] = [];
  const open: boolean[] = []; // for each open parenthesis, whether it contains a subquery
  let depth = 0;
  let before = '';
  let between = false;
  tokens.forEach((t, k) => {
    if (/^\s/.test(t)) return;
    const word = t.toLowerCase();
    const clause = clauses.has(word) && !(tokens[k + 1] === '(' && (word === 'left' || word === 'right'));
    let space = k > 0 && /^\s/.test(tokens[k - 1]) ? tokens[k - 1] : '';
    if (t === '(') open.push(false);
    else if (t === ')' && open.pop()) depth--;
    else if (before === '(' && word === 'select') [open[open.length - 1], depth] = [true, depth + 1];
    if (!keep && k > 0 && (open.at(-1) ?? true)) {
      if (clause && (!leading.has(before) || word === 'select')) space = newLine(depth);
      else if ((word === 'and' && !between) || word === 'or') space = newLine(depth + 1);
    }
    if (word === 'between' || word === 'and') between = word === 'between';
    append(out, space);
    append(out, t, clause || keywords.has(word) ? 'key' : /^(--|\/\*)/.test(t) ? 'faint' : /^['\d?]|^\$/.test(t) ? 'literal' : undefined);
    before = word;
  });
  return out;
}
