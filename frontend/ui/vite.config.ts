import { defineConfig } from 'vite';
import { chunkOf } from './scripts/chunks';
import { leanLibraries } from './scripts/lean-libraries';
import { licences } from './scripts/licences';

// URLs in the output are relative: the server puts a <base> into the page
// that fits the path it is served under. Names carry a hash of the content and
// nothing else, so the same sources give the same bytes on every machine.
export default defineConfig({
  base: './',
  plugins: [leanLibraries(), licences()],
  esbuild: {
    // Children as arguments are shorter than the `children` properties of the automatic runtime.
    jsx: 'transform',
    jsxFactory: '_h',
    jsxFragment: '_Fragment',
    jsxInject: "import { h as _h, Fragment as _Fragment } from 'preact'",
    legalComments: 'none',
  },
  build: {
    target: 'es2022',
    modulePreload: { polyfill: false },
    cssCodeSplit: false,
    assetsInlineLimit: 0,
    reportCompressedSize: false,
    rollupOptions: {
      output: {
        manualChunks: chunkOf,
        // Vite already preloads all scripts that a page needs.
        hoistTransitiveImports: false,
      },
    },
  },
  server: {
    proxy: { '^/(api|tempo|prometheus)/': process.env['CLEW'] ?? 'http://127.0.0.1:16686' },
  },
});
