import fc from 'fast-check';

// A fixed seed makes a property pass or fail on every run.
fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) });
