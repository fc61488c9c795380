import * as fc from 'fast-check';

// A fixed seed, so that a change fails only for what it causes. Another one searches further: SHOAL_PROPERTY_SEED=N.
fc.configureGlobal({ seed: Number(process.env['SHOAL_PROPERTY_SEED'] ?? 1) });

export * as default from 'fast-check';
