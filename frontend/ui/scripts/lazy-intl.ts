import type { Plugin } from 'vite';

const lazy: [string, string][] = [
  ["const numFormatter = new Intl.NumberFormat(domEnv ? nav.language : 'en-US');", 'const numFormatter = { format: (n) => n.toLocaleString() };'],
  ['const localTz = new Intl.DateTimeFormat().resolvedOptions().timeZone;', 'const localTz = null;'],
];

/** uPlot sets up two formatters as it loads, which blocks the page for up to 70 ms. Clew's charts
 * format their own numbers and name no time zone, so they do without. */
export function lazyIntl(): Plugin {
  return {
    name: 'lazy-intl',
    transform(code, id) {
      if (!id.endsWith('/uPlot.esm.js')) return null;
      return lazy.reduce((text, [from, to]) => (text.includes(from) ? text.replace(from, to) : this.error(`uPlot no longer has "${from}": find its replacement`)), code);
    },
  };
}
