// Puts text from spans into Markdown. Backslashes would not keep every renderer from making links and mentions, but
// none looks into code. So whatever could be more than text becomes code.

/** Control characters, and those that change the direction of text. */
const invisible = /[^\P{Cc}\n\t]|[\u202a-\u202e\u2066-\u2069]/gu;

/** Returns more backticks than the text has in a row. */
function fenceFor(text: string, least: number): string {
  const longest = (text.match(/`+/g) ?? []).reduce((most, run) => Math.max(most, run.length), 0);
  return '`'.repeat(Math.max(longest + 1, least));
}

/** Returns text as code within one line. */
export function inlineCode(text: string): string {
  const line = text.replace(/\s+/g, ' ').replace(invisible, '').trim() || ' ';
  const fence = fenceFor(line, 1);
  const pad = line.includes('`') ? ' ' : '';
  return fence + pad + line + pad + fence;
}

/** Returns text as a block of code. */
export function codeBlock(text: string): string {
  const lines = text.replace(invisible, '');
  const fence = fenceFor(lines, 3);
  return `${fence}\n${lines}\n${fence}`;
}

/** A word that no renderer gives a meaning: letters and digits, a number, a time, or a sign of Clew's sentences. */
const plainWord = /^(?:[\p{L}\p{N}][\p{L}\p{M}\p{N}]*(?:[-'’][\p{L}\p{M}\p{N}]+)*|[≈+−]?\d[\d,]*(?:\.\d+){0,2}×?|\d\d:\d\d|[%=→–…])$/u;

/** Trackers link these to a commit or a ticket. */
const reference = /^[\da-f]{7,}$|\b[A-Z][A-Z\d]+-\d|\b[Gg][Hh]-\d/;

/** A statement or a message in a sentence. The lines of an incident have curly quotes, and its details straight ones. */
const quotation = /“[^“”]+”|"(?:\\.|[^"\\])+"/g;

/** A quotation counts as one word, so that it is code as a whole or not at all. */
const wordPattern = new RegExp(`(?:${quotation.source}|[^ ])+`, 'g');

/** Splits the punctuation of a sentence from a word. A bracket that the word opens is its own, and so is all in quotes. */
function partsOf(word: string): [before: string, core: string, after: string] {
  const quoted = /^([“"])(.+)([”"][.,]?)$/.exec(word);
  if (quoted) return [quoted[1], quoted[2], quoted[3]];
  const start = word.search(/[^(“"]/);
  if (start < 0) return ['', word, ''];
  const closing = word.includes('(', start) ? '.,;:!?”"' : '.,;:!?”")';
  let end = word.length;
  while (end > start + 1 && closing.includes(word[end - 1])) end--;
  return [word.slice(0, start), word.slice(start, end), word.slice(end)];
}

function isPlain(word: string): boolean {
  const [, core] = partsOf(word);
  return core.split(/[\u00a0\u2009]/).every((piece) => plainWord.test(piece) && !reference.test(piece));
}

/** Returns a sentence that may have text from spans, within one line. Only the words that could be more than text
 * become code, such as paths, hosts and whatever has markup. */
export function prose(text: string): string {
  // The narrow spaces within numbers stay.
  const line = text.replace(/[^\S\u00a0\u2009]+/g, ' ').replace(invisible, '');
  const words = (line.match(wordPattern) ?? []).filter((word) => word.trim());
  const parts: { before: string; core: string; after: string; isCode: boolean }[] = [];
  for (const word of words) {
    const [before, core, after] = partsOf(word);
    const beginsList = parts.length === 0 && /^\d+[.)]$/.test(word);
    const isCode = beginsList || !core.split(' ').every(isPlain);
    const last = parts.at(-1);
    if (isCode && last?.isCode && !last.after && !before) Object.assign(last, { core: `${last.core} ${core}`, after });
    else parts.push({ before, core, after, isCode });
  }
  return parts.map(({ before, core, after, isCode }) => before + (isCode ? inlineCode(core) : core) + after).join(' ');
}

/** Returns the sentences that a text does not have. Quotations are not compared, because the text may shorten them. */
export function notSaidIn(text: string, sentences: string[]): string[] {
  const unquoted = (s: string): string => s.replace(quotation, '""');
  return sentences.filter((s) => !unquoted(text).includes(unquoted(s).replace(/\.$/, '')));
}
