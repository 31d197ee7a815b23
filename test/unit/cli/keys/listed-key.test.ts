import { expect, it } from 'vitest';
import { parseKey } from '../../../../src/cli/keys/keys.js';
import { listedKeyWarning } from '../../../../src/cli/keys/listed-key.js';
import { showKey } from '../../../../src/cli/output/show-key.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';

const KEY = utf8Encode('job:7\r');
const LISTED = showKey(KEY);
const FLAGS = {
  'key-encoding': {},
  'for-key': { helpValue: 'KEY' },
  put: { helpValue: 'KEY=TEXT' },
  if: { helpValue: "'KEY>=N'" },
};

it('a key can be typed back as a listing shows it', () => {
  expect(parseKey(LISTED, 'hex')).toEqual(KEY);
});

it.each([
  { arg: 'key', input: LISTED },
  { arg: 'key', input: showKey(new Uint8Array(100)) },
  { arg: 'prefix', input: LISTED.slice(0, 8) },
  { flag: 'from', input: LISTED },
  { flag: 'for-key', input: LISTED },
  { flag: 'put', input: `${LISTED}=a` },
  { flag: 'if', input: `${LISTED} >= 1` },
])('warns of %o unless the encoding is given', (token) => {
  expect(listedKeyWarning([token], FLAGS)?.message).toContain('--key-encoding hex');
  const chosen = { flag: 'key-encoding', input: 'utf8' };
  expect(listedKeyWarning([token, chosen], FLAGS)).toBeUndefined();
});

it.each([
  { arg: 'value', input: LISTED },
  { arg: 'key', input: '0x41' },
  { flag: 'put', input: `a=${LISTED}` },
])('does not warn of %o', (token) => {
  expect(listedKeyWarning([token], FLAGS)).toBeUndefined();
});
