import { registerHooks } from 'node:module';

Object.defineProperty(process, 'platform', { value: 'darwin' });
registerHooks({
  resolve(specifier, context, next) {
    if (specifier === 'koffi') throw new Error(`${context.parentURL} calls the C library of Linux`);
    return next(specifier, context);
  },
  // On a Mac, npm installs the compiler for macOS. This machine has only the one for Linux.
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.endsWith('/typescript/lib/getExePath.js')) return loaded;
    return { ...loaded, source: String(loaded.source).replaceAll('process.platform', "'linux'") };
  },
});
