import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'node:test';

/** Returns the files that each file imports, also for their types. A lazy import() does not count. */
function importsOf(sources: Map<string, string>): Map<string, string[]> {
  const resolve = (path: string) => ['', '.ts', '.tsx', '/index.ts', '/index.tsx'].map((end) => join(path + end)).filter((name) => sources.has(name));
  const imported = (text: string) => [...text.matchAll(/^(?:import|(?:import|export)\s[^;'"]*\sfrom)\s+['"](\.[^'"]*)['"]/gm)].map((match) => match[1]);
  return new Map([...sources].map(([name, text]) => [name, imported(text).flatMap((path) => resolve(join(dirname(name), path)))]));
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
  assert.deepEqual(circlesIn(importsOf(sources)), ['a.ts → b.tsx → c.ts → a.ts']);
});

// The linter leaves out the older files, so it would miss most circles. Tests run in the directory of package.json.
test('imports form no circle', () => {
  const names = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((name) => /\.tsx?$/.test(name));
  const sources = new Map(names.map((name) => [name, readFileSync(join('src', name), 'utf8')]));
  assert.deepEqual(circlesIn(importsOf(sources)), []);
});
