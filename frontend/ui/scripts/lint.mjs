// Lints the scripts of the web app and of its browser tests, except the older files in not-linted.txt.
// The optional argument is the root of the repository.
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const repository = join(import.meta.dirname, '../../..');
const root = process.argv[2] ?? repository;
const list = 'frontend/ui/scripts/not-linted.txt';
const lines = (text) => text.split(/\r?\n/).filter(Boolean);
const git = (...args) => spawnSync('git', args, { cwd: root, encoding: 'utf8' }).stdout ?? '';

/** Returns the scripts below a folder, as paths from the root. */
function scripts(folder) {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (path === 'frontend/ui/dist' || entry.name === 'node_modules') return [];
    if (entry.isDirectory()) return scripts(path);
    return /\.([cm]?ts|tsx|mjs)$/.test(path) ? [path] : [];
  });
}

const files = [...scripts('frontend/ui'), ...scripts('integration/ui')];
const exempt = lines(readFileSync(join(root, list), 'utf8'));
const firstCommit = lines(git('log', '--diff-filter=A', '--format=%H', '--', list)).at(-1);
const exemptAtFirst = firstCommit ? lines(git('show', `${firstCommit}:./${list}`)) : exempt;
const faults = [
  ...exempt.filter((f) => !files.includes(f)).map((f) => `${f} no longer exists: remove it from ${list}`),
  ...exempt.filter((f) => !exemptAtFirst.includes(f)).map((f) => `${f} is new: remove it from ${list}, which may only shrink`),
];
for (const fault of faults) console.error(fault);

const biome = createRequire(import.meta.url).resolve('@biomejs/biome/bin/biome');
const options = ['--error-on-warnings', '--max-diagnostics=none', `--config-path=${join(repository, '.biome.jsonc')}`];
const linted = files.filter((f) => !exempt.includes(f));
const run = spawnSync(process.execPath, [biome, 'lint', ...options, ...linted], { cwd: root, stdio: 'inherit' });
process.exitCode = faults.length > 0 ? 1 : (run.status ?? 1);
