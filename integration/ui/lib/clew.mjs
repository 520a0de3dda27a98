// A real Clew process with data of its own, and what is sent to it.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../../..');

/** Where a door is that is also served at the root. */
export const basePath = '/team/clew';

/** Builds Clew and returns its path. The processes that the caller starts from then on do not build it again. */
export function buildClew() {
  const binary = join(root, 'build', 'ui-tests', 'clew');
  if (process.env.CLEW_UI_BUILT) return binary;
  const built = spawnSync('go', ['build', '-ldflags=-s', '-o', binary, './cmd/clew'], { cwd: root, stdio: 'inherit' });
  if (built.status !== 0) throw new Error('go build failed');
  process.env.CLEW_UI_BUILT = 'true';
  return binary;
}

/** Builds and starts Clew on free ports; settings are more keys of its configuration.
 * stop() ends it and removes its data. */
export async function startClew(settings = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'clew-ui-'));
  const binary = buildClew();
  const args = ['run', '--data-dir', join(dir, 'data'), '--set', 'self_tracing.enabled=false', '--set', `ui.base_path=${basePath}`];
  const keys = spawnSync(binary, ['config'], { encoding: 'utf8' }).stdout.match(/^ports:\n((?: .*|#.*)?\n)+/m)[0];
  for (const [, door] of keys.matchAll(/^ {2}(\w+):/gm)) args.push('--set', `ports.${door}=0`);
  for (const [key, value] of Object.entries(settings)) args.push('--set', `${key}=${value}`);
  const child = spawn(binary, args, { cwd: dir, stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  const ended = new Promise((resolve) => child.on('exit', resolve));
  const doors = await new Promise((resolve, reject) => {
    child.stderr.on('data', (b) => {
      log += b;
      // A panic in the output fails the file, and none of its tests is retried.
      if (/^(panic|fatal error): | panic=/m.test(log)) process.stderr.write(b);
      const at = (name) => new RegExp(`^${name} +(\\S+:\\d+)$`, 'm').exec(log)?.[1];
      if (/msg=started/.test(log)) resolve({ grpc: at('OTLP gRPC'), http: at('OTLP HTTP'), ui: at('UI, Jaeger query API'), tempo: at('Tempo API, /metrics, /status'), gateway: at('Gateway') });
    });
    ended.then((code) => reject(new Error(`clew ended with ${code}:\n${log}`)));
  });
  return running(binary, dir, child, ended, doors);
}

/** Starts `clew demo` on free ports, and returns what startClew does. Its counts hold still unless `traffic` is set,
 * and after some minutes Clew then reports the shop as silent. settings are the keys that its --set takes. */
export async function startDemo(settings = {}, { traffic = false } = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'clew-ui-'));
  const binary = buildClew();
  const args = ['demo', '--free-ports', `--no-traffic=${!traffic}`];
  for (const [key, value] of Object.entries({ 'self_tracing.enabled': false, 'ui.base_path': basePath, ...settings })) args.push('--set', `${key}=${value}`);
  const child = spawn(binary, args, { cwd: dir, env: { ...process.env, TMPDIR: dir }, stdio: ['ignore', 'pipe', 'inherit'] });
  let out = '';
  const ended = new Promise((resolve) => child.on('exit', resolve));
  const doors = await new Promise((resolve, reject) => {
    child.stdout.on('data', (b) => {
      out += b;
      const ports = /^Tempo API +\S+:(\d+)\nOpen +\S+?:(\d+).*\nSend OTLP to +\S+:(\d+) .*:(\d+) \(gRPC\)$/m.exec(out);
      if (!ports) return;
      const [tempo, ui, http, grpc] = ports.slice(1).map((port) => `127.0.0.1:${port}`);
      resolve({ tempo, ui, http, grpc });
    });
    ended.then((code) => reject(new Error(`clew demo ended with ${code}:\n${out}`)));
  });
  return running(binary, dir, child, ended, doors);
}

/** What a test can do with a process that has started. */
function running(binary, dir, child, ended, doors) {
  return {
    ui: `http://${doors.ui}`,
    otlp: `http://${doors.http}`,
    tempo: `http://${doors.tempo}`,
    gateway: doors.gateway && `http://${doors.gateway}`,
    /** Sends traffic of the shop of `clew load`, the same at each call but for the
     * times; more are flags of that command. */
    load(spans, ...more) {
      const run = spawnSync(binary, ['load', '--replay', '--url', doors.grpc, '--spans', String(spans), '--seed', '7', '--at', new Date().toISOString(), ...more], { encoding: 'utf8' });
      if (run.status !== 0) throw new Error(`clew load: ${run.stderr}`);
    },
    /** Sends OTLP as JSON. */
    async push(traces) {
      const res = await fetch(`http://${doors.http}/v1/traces`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(traces) });
      if (!res.ok) throw new Error(`push: ${res.status} ${await res.text()}`);
    },
    /** Summaries of the traces of the last hours, as the search API has them. */
    async summaries(limit = 200) {
      const q = new URLSearchParams({
        'query.startTimeMin': new Date(Date.now() - 6 * 3600e3).toISOString(),
        'query.startTimeMax': new Date(Date.now() + 3600e3).toISOString(),
        'query.searchDepth': String(limit),
      });
      const res = await fetch(`http://${doors.ui}/api/v3/trace-summaries?${q}`);
      return (await res.json()).summaries;
    },
    /** Returns the service and the name of a trace's request. In `clew load`, the proxy edge only passes it on. */
    async requestOf({ traceId, rootServiceName, rootOperationName }) {
      const res = await fetch(`http://${doors.ui}/api/traces/${traceId}`);
      const { spans, processes } = (await res.json()).data[0];
      const serviceOf = (span) => processes[span.processID].serviceName;
      const ofProxy = new Set(spans.filter((s) => serviceOf(s) === 'edge').map((s) => s.spanID));
      const served = spans.find((s) => !ofProxy.has(s.spanID) && s.references?.some((r) => r.refType === 'CHILD_OF' && ofProxy.has(r.spanID)));
      return served ? [serviceOf(served), served.operationName] : [rootServiceName, rootOperationName];
    },
    async stop() {
      child.kill('SIGTERM');
      await ended;
      rmSync(dir, { recursive: true, force: true });
    },
  };
}
