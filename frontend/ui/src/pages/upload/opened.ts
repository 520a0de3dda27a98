import { createStore } from '../../app/store';
import type { Read } from '../../model/files';

/** What was read last. It lives in this tab alone, until it is loaded again. */
export const opened = createStore<Read | 'reading' | null>(null);

let worker: Worker | undefined;

/** Reads files in place of the last ones, and of those that are still being read. */
export function openFiles(files: File[], done: (read: Read) => void): void {
  worker?.terminate();
  worker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  const finish = (read: Read): void => {
    worker?.terminate();
    opened.set(read);
    done(read);
  };
  worker.onmessage = (e: MessageEvent<Read>) => finish(e.data);
  worker.onerror = () => finish({ traces: [], problems: ['The reader of files did not load: load this page again.'] });
  worker.postMessage(files);
  opened.set('reading');
}
