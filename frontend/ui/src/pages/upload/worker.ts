// A web worker that parses files, so that the page stays responsive.
import { readFiles } from '../../model/files';

addEventListener('message', (e: MessageEvent<File[]>) => void readFiles(e.data).then(
  (read) => postMessage(read),
  (err: unknown) => postMessage({ traces: [], problems: [`The files cannot be read (${String(err)}).`] }),
));
