// Puts text from spans into Markdown. Backslashes would not keep every renderer from making links and mentions, but
// none looks into code.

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
