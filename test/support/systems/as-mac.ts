import { registerHooks } from 'node:module';

Object.defineProperty(process, 'platform', { value: 'darwin' });
registerHooks({
  resolve(specifier, context, next) {
    if (specifier === 'koffi') throw new Error(`${context.parentURL} calls the C library of Linux`);
    return next(specifier, context);
  },
});
