// Lets Node find the sources for the unit tests. Their imports have no extension, which only a bundler adds by itself.
import { existsSync } from 'node:fs';
import { registerHooks } from 'node:module';

registerHooks({
  resolve(specifier, context, next) {
    const candidates = specifier.startsWith('.') ? [`${specifier}.ts`, `${specifier}/index.ts`] : [];
    return next(candidates.find((path) => existsSync(new URL(path, context.parentURL))) ?? specifier, context);
  },
});
