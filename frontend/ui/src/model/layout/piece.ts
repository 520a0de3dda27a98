/** A run of formatted text with its highlight class. */
export interface Piece {
  text: string;
  /** key: a keyword, a name in JSON, or the head of a stack trace. faint: a comment, or a frame of a library. */
  kind?: 'key' | 'literal' | 'faint';
}

/** Appends a run, and merges it with the previous run if they have the same kind. */
export function append(out: Piece[], text: string, kind?: Piece['kind']): void {
  const last = out.at(-1);
  if (last && last.kind === kind) last.text += text;
  else if (text) out.push({ text, kind });
}

/** Deeper levels are indented no further. */
const deepest = 20;

export const newLine = (depth: number): string => '\n' + '  '.repeat(Math.max(0, Math.min(depth, deepest)));
