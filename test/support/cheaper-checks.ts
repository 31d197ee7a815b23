import { expect } from 'vitest';

// Vitest asks for 100 frames, and simulated faults create errors by the thousand.
Error.stackTraceLimit = 15;

// Vitest compares byte arrays key by key. Arrays that differ still take that way, for their diff.
function equalBytes(a: unknown, b: unknown): true | undefined {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array)) return undefined;
  return (a.constructor === b.constructor && Buffer.compare(a, b) === 0) || undefined;
}

// Setup files run again for each test file of a worker, and the testers would add up.
const ADDED = Symbol.for('kv.equal-bytes');
if (!(ADDED in globalThis)) expect.addEqualityTesters([equalBytes]);
Object.assign(globalThis, { [ADDED]: true });
