import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import test from 'node:test';

/** What src holds. Each may import only those after it. */
const order = ['main.tsx', 'app', 'pages', 'components', 'api', 'state', 'model'];

const eager = /^(?:import|(?:import|export)\s[^;'"]*\sfrom)\s+['"](\.[^'"]*)['"]/gm;
const lazy = /\bimport\(['"](\.[^'"]*)['"]/g;

/** Returns the files that each file imports in one of the given ways, also for their types. */
function importsOf(sources: Map<string, string>, ways: RegExp[]): Map<string, string[]> {
  const resolve = (path: string) => ['', '.ts', '.tsx', '/index.ts', '/index.tsx'].map((end) => join(path + end)).filter((name) => sources.has(name));
  const imported = (text: string) => ways.flatMap((way) => [...text.matchAll(way)].map((match) => match[1]));
  return new Map([...sources].map(([name, text]) => [name, imported(text).flatMap((path) => resolve(join(dirname(name), path)))]));
}

/** Returns the imports that go against the order, or that begin or end in a directory which it lacks. */
function againstOrder(imports: Map<string, string[]>): string[] {
  const place = (name: string) => order.indexOf(name.split(sep)[0]);
  const allowed = (from: string, to: string) => place(from) >= 0 && place(from) <= place(to);
  return [...imports].flatMap(([from, all]) => all.filter((to) => !allowed(from, to)).map((to) => `${from} → ${to}`));
}

function circlesIn(imports: Map<string, string[]>): string[] {
  const circles: string[] = [];
  const visited = new Set<string>();
  const visit = (name: string, path: string[]) => {
    if (path.includes(name)) circles.push([...path.slice(path.indexOf(name)), name].join(' → '));
    if (visited.has(name)) return;
    visited.add(name);
    for (const next of imports.get(name) ?? []) visit(next, [...path, name]);
  };
  for (const name of imports.keys()) visit(name, []);
  return circles;
}

test('a circle is found through types and exports', () => {
  const sources = new Map([
    ['a.ts', "import type {\n  B,\n} from './b';"],
    ['b.tsx', "export { c } from './c';"],
    ['c.ts', "import './a';\nconst lazy = () => import('./b');"],
  ]);
  assert.deepEqual(circlesIn(importsOf(sources, [eager])), ['a.ts → b.tsx → c.ts → a.ts']);
});

test('an import against the order is found, also a lazy one and one of an unknown directory', () => {
  const sources = new Map([
    ['api/a.ts', "import '../model/b';\nimport '../other/d';\nconst page = () => import('../pages/c');"],
    ['model/b.ts', "import type { A } from '../api/a';"],
    ['pages/c/index.tsx', "import '../../api/a';"],
    ['other/d.ts', "import '../model/b';"],
  ]);
  assert.deepEqual(againstOrder(importsOf(sources, [eager, lazy])), [
    'api/a.ts → other/d.ts', 'api/a.ts → pages/c/index.tsx', 'model/b.ts → api/a.ts', 'other/d.ts → model/b.ts',
  ]);
});

// Tests run in the directory of package.json.
const names = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((name) => /\.tsx?$/.test(name));
const app = new Map(names.map((name) => [name, readFileSync(join('src', name), 'utf8')]));

// The linter leaves out the older files, so it would miss most circles.
test('imports form no circle', () => {
  assert.deepEqual(circlesIn(importsOf(app, [eager])), []);
});

test('imports follow the order of the directories', () => {
  assert.deepEqual(againstOrder(importsOf(app, [eager, lazy])), []);
});
