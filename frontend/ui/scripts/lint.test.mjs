import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';

const script = join(import.meta.dirname, 'lint.mjs');
const list = 'frontend/ui/scripts/not-linted.txt';
const old = 'frontend/ui/src/old.ts';
const withAny = 'export const value: any = 1;\n';

/** Commits a repository with a faulty exempt file and a clean new one, changes it, and lints it. */
function lintAfter(changes) {
  const root = mkdtempSync(join(tmpdir(), 'clew-lint-'));
  const write = (files) => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      if (text === null) rmSync(join(root, path));
      else writeFileSync(join(root, path), text);
    }
  };
  const git = (...args) => execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', '-c', 'commit.gpgsign=false', ...args], { cwd: root, stdio: 'pipe' });
  try {
    write({ [list]: `${old}\n`, [old]: withAny, 'integration/ui/clean.test.mjs': 'export const value = 1;\n' });
    git('init');
    git('add', '.');
    git('commit', '-m', 'first');
    write(changes);
    const run = spawnSync(process.execPath, [script, root], { encoding: 'utf8' });
    return { status: run.status, output: run.stdout + run.stderr };
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

test('the lint leaves out the listed files', () => {
  const { status, output } = lintAfter({});
  assert.equal(status, 0, output);
});

test('the lint fails on faults in new files', () => {
  const hook = (body) => `import { useEffect } from 'preact/hooks';\nexport function Page({ id }: { id: string }) {\n  ${body}\n  return null;\n}\n`;
  const faulty = [
    ['frontend/ui/src/new.ts', withAny, 'noExplicitAny'],
    ['frontend/ui/src/new.test.ts', 'const unused = 1;\nexport {};\n', 'noUnusedVariables'],
    ['frontend/ui/src/image.tsx', 'export const Logo = () => <img src="logo.png" />;\n', 'useAltText'],
    ['frontend/ui/src/order.tsx', hook('if (id) useEffect(() => {}, []);'), 'useHookAtTopLevel'],
    ['frontend/ui/src/stale.tsx', hook('useEffect(() => { document.title = id; }, []);'), 'useExhaustiveDependencies'],
    ['integration/ui/new.test.mjs', 'await misspelt();\n', 'noUndeclaredVariables'],
  ];
  for (const [path, text, rule] of faulty) {
    const { status, output } = lintAfter({ [path]: text });
    assert.equal(status, 1, `${path}: ${output}`);
    assert.match(output, new RegExp(rule));
  }
});

test('the list of files that are left out can only shrink', () => {
  const added = lintAfter({ 'frontend/ui/src/new.ts': withAny, [list]: `${old}\nfrontend/ui/src/new.ts\n` });
  assert.equal(added.status, 1);
  assert.match(added.output, /new\.ts is new/);
  const removed = lintAfter({ [old]: null });
  assert.equal(removed.status, 1);
  assert.match(removed.output, /old\.ts no longer exists/);
  assert.equal(lintAfter({ [old]: null, [list]: '' }).status, 0);
});
