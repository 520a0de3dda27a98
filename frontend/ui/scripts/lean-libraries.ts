import type { Plugin } from 'vite';

type Edit = [from: string, to: string];

/** The edits of each library, by the end of its path. */
const edits: Record<string, Edit[]> = {
  '/uPlot.esm.js': [
    // These two formatters block the page for up to 70 ms as uPlot loads. Clew's charts format their own numbers and
    // name no time zone.
    [
      "const numFormatter = new Intl.NumberFormat(domEnv ? nav.language : 'en-US');",
      'const numFormatter = { format: (n) => n.toLocaleString() };',
    ],
    ['const localTz = new Intl.DateTimeFormat().resolvedOptions().timeZone;', 'const localTz = null;'],
    // The charts draw only straight lines. These assignments keep the bundler from dropping the other shapes.
    ['(paths.stepped = stepped);', ''],
    ['(paths.bars    = bars);', ''],
    ['(paths.spline  = monotoneCubic);', ''],
  ],
  // The query editor has no grammar, so its syntax tree is always empty. These edits put in the answers for an empty
  // tree, which lets the bundler drop CodeMirror's parser and highlighter.
  '/@codemirror/autocomplete/dist/index.js': [
    ['let token = syntaxTree(this.state).resolveInner(this.pos, -1);', 'let token = null;'],
    ['if (nodeStart(state, pos)) {', 'if (false) {'],
    ['nodeStart(state, start)) {', 'false) {'],
    [' && !probablyInString(state, pos, token, stringPrefixes)', ''],
  ],
  '/@codemirror/commands/dist/index.js': [
    // The editor has its own binding for Enter.
    ['{ key: "Enter", run: insertNewlineAndIndent, shift: insertNewlineAndIndent },', ''],
    ['col % getIndentUnit(state) || getIndentUnit(state)', 'col % 2 || 2'],
  ],
};

/** Removes the parts of libraries that Clew does not use, and that the bundler cannot tell to be unused. */
export function leanLibraries(): Plugin {
  return {
    name: 'lean-libraries',
    transform(code, id) {
      const library = Object.keys(edits).find((end) => id.endsWith(end));
      if (!library) return null;
      let text = code;
      for (const [from, to] of edits[library]) {
        if (!text.includes(from)) this.error(`${library} no longer has "${from}": find its replacement`);
        text = text.replace(from, to);
      }
      return text;
    },
  };
}
