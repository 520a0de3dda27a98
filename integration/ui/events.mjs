// Runs the tests for cmd/internal/rerun: it takes flags of go test and names of files, and says
// the events of go test -json, a file being a package. Without names all files are run.
// The tests of a file share a Clew, and build on the spans of those before them. So -run
// chooses which are reported, and the whole file runs.
import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { run } from 'node:test';
import { buildClew } from './lib/clew.mjs';

const dir = import.meta.dirname;
const args = process.argv.slice(2);
const names = args.filter((a) => !a.startsWith('-'));
const only = new RegExp(args.find((a) => a.startsWith('-run='))?.slice(5) ?? '');
const say = (event) => process.stdout.write(`${JSON.stringify(event)}\n`);

// In Go a slash begins the name of a subtest.
const [slash, alike] = ['/', '\u2215'];

// A file that hangs fails after this many milliseconds, and the other files still run.
const timeout = 10 * 60_000;

// A file keeps about one processor busy, so two run at a time.
const workers = 2;

const waiting = names.length ? names : readdirSync(dir).filter((f) => f.endsWith('.test.mjs'));
for (const file of waiting) say({ Action: 'start', Package: file }); // so that rerun misses a file that never ends
buildClew(); // or the first files would write the program at the same time
await Promise.all(Array.from({ length: workers }, work));

async function work() {
  while (waiting.length > 0) await runFile(waiting.shift());
}

async function runFile(file) {
  const began = performance.now();
  const seconds = (ms) => `${(ms / 1000).toFixed(2)}s`;
  let ok = true;
  for await (const { type, data } of run({ files: [resolve(dir, file)], concurrency: 1, timeout })) {
    const Package = file;
    if (type === 'test:stdout' || type === 'test:stderr') say({ Action: 'output', Package, Output: data.message });
    if (type === 'test:diagnostic' && data.nesting > 0) console.error(data.message);
    if (type !== 'test:pass' && type !== 'test:fail') continue;
    if (data.details.type === 'suite' || data.name.endsWith(file)) {
      // What went wrong in its tests they say; the rest is that of hooks, and of the file.
      if (type === 'test:pass' || data.details.error.failureType === 'subtestsFailed') continue;
      ok = false;
      say({ Action: 'output', Package, Output: `${data.name}: ${reason(data.details.error)}\n` });
      continue;
    }
    const Test = data.name.replaceAll(slash, alike);
    if (!only.test(Test)) continue;
    ok &&= type === 'test:pass';
    const [Action, word] = data.skip !== undefined ? ['skip', 'SKIP'] : type === 'test:pass' ? ['pass', 'PASS'] : ['fail', 'FAIL'];
    say({ Action: 'output', Package, Test, Output: `--- ${word}: ${data.name} (${seconds(data.details.duration_ms)})\n` });
    if (Action === 'fail') say({ Action: 'output', Package, Test, Output: `${reason(data.details.error)}\n` });
    say({ Action, Package, Test });
  }
  if (!ok) process.exitCode = 1;
  say({ Action: 'output', Package: file, Output: `${ok ? 'ok  ' : 'FAIL'}\t${file}\t${seconds(performance.now() - began)}\n` });
  say({ Action: ok ? 'pass' : 'fail', Package: file });
}

function reason(error) {
  const cause = error.cause ?? error;
  return String(cause.stack ?? cause).replace(/^/gm, '    ');
}
