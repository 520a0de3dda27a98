import type { Plugin } from 'vite';

const edits: [string, string][] = [
  // These two formatters block the page for up to 70 ms as uPlot loads. Clew's charts format their own numbers and
  // name no time zone.
  ["const numFormatter = new Intl.NumberFormat(domEnv ? nav.language : 'en-US');", 'const numFormatter = { format: (n) => n.toLocaleString() };'],
  ['const localTz = new Intl.DateTimeFormat().resolvedOptions().timeZone;', 'const localTz = null;'],
  // The charts draw only straight lines. These assignments keep the bundler from dropping the other shapes.
  ['(paths.stepped = stepped);', ''],
  ['(paths.bars    = bars);', ''],
  ['(paths.spline  = monotoneCubic);', ''],
];

/** Removes the parts of uPlot that Clew's charts do not use. */
export function leanUPlot(): Plugin {
  return {
    name: 'lean-uplot',
    transform(code, id) {
      if (!id.endsWith('/uPlot.esm.js')) return null;
      return edits.reduce((text, [from, to]) => (text.includes(from) ? text.replace(from, to) : this.error(`uPlot no longer has "${from}": find its replacement`)), code);
    },
  };
}
