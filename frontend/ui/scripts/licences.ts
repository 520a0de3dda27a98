import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'vite';

/** Writes licenses.txt: those of the libraries that are in the build. Releases have it among their notices. */
export function licences(): Plugin {
  return {
    name: 'licences',
    generateBundle(_options, bundle) {
      const folders = new Map<string, string>();
      for (const file of Object.values(bundle)) {
        for (const id of file.type === 'chunk' ? file.moduleIds : []) {
          const found = /^(.*\/node_modules\/((?:@[^/]+\/)?[^/]+))\//.exec(id);
          if (found) folders.set(found[2], found[1]);
        }
      }
      const byText = new Map<string, string[]>();
      for (const name of [...folders.keys()].sort()) {
        const file = readdirSync(folders.get(name)!).find((f) => /^licen[cs]e/i.test(f));
        if (!file) this.error(`${name} has no licence file`);
        const text = readFileSync(join(folders.get(name)!, file), 'utf8').trim();
        byText.set(text, [...(byText.get(text) ?? []), name]);
      }
      const source = [...byText].map(([text, names]) => `Clew's web app contains ${names.join(', ')}, under this licence:\n\n${text}\n`).join('\n\n');
      this.emitFile({ type: 'asset', fileName: 'licenses.txt', source });
    },
  };
}
