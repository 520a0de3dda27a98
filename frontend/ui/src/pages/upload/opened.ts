import { createStore } from '../../state/store';
import type { Read } from '../../model/files';

/** The most recently read files. They exist only in this tab, until it is reloaded. */
export const opened = createStore<Read | 'reading' | null>(null);

let worker: Worker | undefined;

/** Reads files. They replace the previous files, including any that are still being read. */
export function openFiles(files: File[], done: (read: Read) => void): void {
  worker?.terminate();
  worker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  const finish = (read: Read): void => {
    worker?.terminate();
    opened.set(read);
    done(read);
  };
  worker.onmessage = (e: MessageEvent<Read>) => finish(e.data);
  worker.onerror = () => finish({ traces: [], problems: ['The file parser did not load. Reload this page.'] });
  worker.postMessage(files);
  opened.set('reading');
}
