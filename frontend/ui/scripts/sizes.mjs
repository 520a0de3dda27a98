// Prints the scripts that a first visit of each page downloads, and fails if a
// page is over its budget, or all scripts together are over theirs.
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';

const budgets = { page: 150_000, all: 350_000 };
const dist = join(import.meta.dirname, '../dist');
const html = readFileSync(join(dist, 'index.html'), 'utf8');
const scripts = new Map(readdirSync(join(dist, 'assets')).filter((name) => name.endsWith('.js')).sort().map((name) => {
  const text = readFileSync(join(dist, 'assets', name), 'utf8');
  const named = (pattern) => [...text.matchAll(pattern)].map((m) => m[1]);
  return [name, { packed: gzipSync(text, { level: 9 }).length, needs: named(/(?:from|import)"\.\/([^"]+\.js)"/g), later: named(/import\(`\.\/([^`]+\.js)`\)/g) }];
}));

function check(what, names, budget) {
  const all = new Set(names);
  for (const name of all) scripts.get(name).needs.forEach((n) => all.add(n));
  const bytes = [...all].reduce((sum, name) => sum + scripts.get(name).packed, 0);
  console.log(`${(bytes / 1000).toFixed(1).padStart(6)} kB of ${budget / 1000} with gzip: ${what}`);
  if (bytes > budget) {
    console.error(`${what}: over its budget`);
    process.exitCode = 1;
  }
}

const frame = [...scripts.keys()].find((name) => html.includes(name));
if (scripts.get(frame).later.length === 0) throw new Error('no pages were found in the build');
// The shell prefetches some pages on every first visit. The names of their scripts are not stable, but the routes have them.
const ahead = [...readFileSync(join(dist, 'assets', frame), 'utf8').matchAll(/prefetch:!0.*?import\(`\.\/([^`]+\.js)`\)/g)].map((m) => m[1]);
if (ahead.length === 0) throw new Error('no prefetched pages were found in the build');
for (const page of scripts.get(frame).later) check(page, [frame, page, ...ahead], budgets.page);
check('all pages and the editor', scripts.keys(), budgets.all);
