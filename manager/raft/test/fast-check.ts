import * as fc from 'fast-check';

// This package's tests import nothing of Shoal, so they fix their seed themselves.
fc.configureGlobal({ seed: Number(process.env['SHOAL_PROPERTY_SEED'] ?? 1) });

export * as default from 'fast-check';
