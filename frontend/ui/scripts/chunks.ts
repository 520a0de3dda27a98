// Decides which modules share a script. Left alone, the bundler writes a script for each set of pages that share a
// module. Dozens of small scripts compress badly, and each repeats a long list of imports.
import type { Rolldown } from 'vite';

type Graph = Rolldown.ChunkingContext;

/** Directories of src/pages that are loaded together, because one leads to the other. The rest have a script each. */
const together: Record<string, string[]> = {
  alerts: ['alert', 'alerts', 'objective'],
  subject: ['service', 'dependency', 'subject', 'errors'],
  incidents: ['findings', 'incident', 'breakdown'],
  reports: ['usage', 'compare', 'models'],
  trace: ['trace', 'upload', 'archive'],
};

/** The pages that every first visit prefetches: see src/app/routes.ts. */
const prefetched = ['services', 'explore', 'map'];

/** Parts of a page that are loaded only when they are used. */
const onDemand = /\/(editor|other-views|conversation|saved)[/.]/;

const shell = 'shell';

/** Returns the name of the script for a module that is loaded with import(). */
function scriptOf(id: string): string {
  const path = id.slice(id.lastIndexOf('/src/'));
  const part = onDemand.exec(path);
  if (part) return part[1];
  const directory = path.split('/')[3].replace(/\..*/, '');
  return Object.keys(together).find((name) => together[name].includes(directory)) ?? directory;
}

/** Returns a module and all modules that import it, or that it imports, directly or not. */
function reachable(id: string, way: 'importers' | 'importedIds', graph: Graph): Set<string> {
  const found = new Set([id]);
  for (const one of found) {
    for (const next of graph.getModuleInfo(one)?.[way] ?? []) found.add(next);
  }
  return found;
}

/** Returns the scripts that cannot run without a module. */
function usersOf(id: string, graph: Graph): string[] {
  const users = new Set<string>();
  for (const one of reachable(id, 'importers', graph)) {
    const info = graph.getModuleInfo(one);
    if (info?.isEntry) users.add(shell);
    if (info?.dynamicImporters.length) users.add(scriptOf(one));
  }
  return [...users].sort();
}

function needsCharts(id: string, graph: Graph): boolean {
  return [...reachable(id, 'importedIds', graph)].some((one) => one.includes('/uplot/'));
}

/** Returns the name of a module's script. A module has all users of its importers, so the scripts form no cycle. */
export function chunkOf(id: string, graph: Graph): string {
  const users = usersOf(id, graph);
  if (users.includes(shell)) return shell;
  // The editor and the saved queries run only on Explore, and the other views only on a trace's page.
  const pages = users.filter((user) => !['editor', 'saved', 'other-views'].includes(user));
  if (pages.length < 2) return pages[0] ?? users[0];
  if (!pages.some((page) => prefetched.includes(page))) return pages.join('-');
  // Every first visit loads these modules. Only the chart library is too large to wait for on every page.
  return needsCharts(id, graph) ? 'charts' : shell;
}
