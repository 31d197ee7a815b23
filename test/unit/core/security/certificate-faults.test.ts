import { expect, it } from 'vitest';
import { timeFault } from '../../../../src/core/security/certificate-times.js';

it.each([
  [0, 'not yet valid'],
  [1, 'authority not yet valid'],
  [2, undefined],
  [3, 'expired'],
  [4, 'authority expired'],
])('the fault of a chain at time %i is %s', (atMs, fault) => {
  const chain = [
    { validFromMs: 1, expiresAtMs: 3 },
    { validFromMs: 2, expiresAtMs: 4 },
    { validFromMs: 0, expiresAtMs: 9 },
  ];
  expect(timeFault(chain, atMs)).toBe(fault);
});
