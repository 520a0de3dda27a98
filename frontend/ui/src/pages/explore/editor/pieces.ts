import { tokenize, type QuerySyntaxError } from '../../../model/traceql-tokens';

export interface Piece {
  from: number;
  to: number;
  /** Empty for what is between tokens. */
  classes: string;
}

/** Text beyond this length is not highlighted, because that would be too slow. */
const longest = 10_000;

/** Splits the whole text into highlighted runs. An error at the end of the text is marked on the last token. */
export function pieces(text: string, mistake: QuerySyntaxError | null): Piece[] {
  const tokens = tokenize(text.slice(0, longest));
  const wrong = mistake && (tokens.find((t) => t.to > mistake.from) ?? tokens.at(-1));
  const all: Piece[] = [];
  let at = 0;
  for (const t of tokens) {
    if (t.from > at) all.push({ from: at, to: t.from, classes: '' });
    all.push({ from: t.from, to: t.to, classes: `ql-${t.kind}${t === wrong ? ' ql-wrong' : ''}` });
    at = t.to;
  }
  return at < text.length ? [...all, { from: at, to: text.length, classes: '' }] : all;
}
