import { expect, it } from 'vitest';
import { tool } from './tools.js';

it('a missing tool fails with one line that says what to install', () => {
  expect(() => tool('absent')).toThrow(/^absent is missing: run scripts\/\S+, or install .+$/);
});
