// CSV for spreadsheets. These ignore quotes when they guess a cell's type: "007" becomes 7, "MAR-1" a date, and "=A1" a formula.

/** The longest text within a formula of Excel. */
const longestLiteral = 255;

const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;

/** A spreadsheet that expects another separator ignores our quotes, and begins a cell after each of these characters. */
const withoutInnerFormulas = (text: string): string => text.replace(/[;\t\r\n](?=[ "]*[-+=@])/g, "$&'");

/** Returns what a cell must hold for a spreadsheet to show a text as it is. */
function keptAsText(text: string): string {
  const beginsWithLetter = /^\p{L}/u.test(text);
  const mayBeConverted = /\p{N}|^(true|false)\s*$/iu.test(text) && !/[_@]/.test(text); // no date or amount has these two
  if (beginsWithLetter && !mayBeConverted) return text;
  if (text.length <= longestLiteral && !/\p{Cc}/u.test(text)) return `=${quoted(text)}`;
  // No formula can hold this. Nor is it a date, so only its first character could mislead.
  return beginsWithLetter ? text : `'${text}`;
}

/** Returns a file in which every string stays text. Its byte order mark tells Excel that it is UTF-8. */
export function csvOf(rows: (string | number | undefined)[][]): string {
  const field = (value: string | number | undefined): string => (typeof value === 'string' ? quoted(keptAsText(withoutInnerFormulas(value))) : String(value ?? ''));
  return `\ufeff${rows.map((row) => `${row.map(field).join(',')}\r\n`).join('')}`;
}
