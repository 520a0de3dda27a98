import { defineConfig } from 'vite';
import { chunkOf } from './scripts/chunks.ts';
import { leanLibraries } from './scripts/lean-libraries.ts';
import { licences } from './scripts/licences.ts';

// URLs in the output are relative: the server puts a <base> into the page
// that fits the path it is served under. Names carry a hash of the content and
// nothing else, so the same sources give the same bytes on every machine.
export default defineConfig({
  base: './',
  plugins: [leanLibraries(), licences()],
  oxc: {
    // Children as arguments are shorter than the `children` properties of the automatic runtime.
    jsx: { runtime: 'classic', pragma: '_h', pragmaFrag: '_Fragment', development: false },
    jsxInject: "import { h as _h, Fragment as _Fragment } from 'preact'",
  },
  build: {
    target: 'es2022',
    modulePreload: { polyfill: false },
    cssCodeSplit: false,
    assetsInlineLimit: 0,
    reportCompressedSize: false,
    rolldownOptions: {
      // Each module goes where chunkOf says, without its imports. The entry must then export what the pages share.
      preserveEntrySignatures: 'allow-extension',
      output: {
        codeSplitting: { groups: [{ name: chunkOf, debugName: 'pages' }], includeDependenciesRecursively: false },
        comments: { legal: false },
      },
    },
  },
  // jsxInject also reaches the worker's files, which would bring all of Preact with them.
  worker: { rolldownOptions: { treeshake: { moduleSideEffects: false } } },
  server: {
    proxy: { '^/(api|tempo|prometheus)/': process.env['CLEW'] ?? 'http://127.0.0.1:16686' },
  },
});
