import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import type { PasswordHash } from '../../core/security/security-state.js';

type Work = Pick<PasswordHash, 'cost' | 'blockSize' | 'parallelism'>;

const WORK: Work = { cost: 2 ** 15, blockSize: 8, parallelism: 3 };
/** `WORK` needs slightly more than the default limit of 32 MiB. */
const MEMORY_BYTES = 64 * 1024 * 1024;
const SALT_BYTES = 16;
const HASH_BYTES = 32;

/** Matches no password, but takes as long to check as a real hash. */
export const DECOY_HASH: PasswordHash = { salt: '00'.repeat(SALT_BYTES), hash: '', ...WORK };

/** Hashes a password with a new salt. */
export async function hashPassword(password: string, work = WORK): Promise<PasswordHash> {
  const salted = { salt: randomBytes(SALT_BYTES).toString('hex'), ...work };
  return { hash: (await derive(password, salted)).toString('hex'), ...salted };
}

export async function matchesPassword(password: string, stored: PasswordHash): Promise<boolean> {
  const actual = await derive(password, stored);
  const expected = Buffer.from(stored.hash, 'hex');
  return expected.length === actual.length && timingSafeEqual(expected, actual);
}

function derive(password: string, how: Omit<PasswordHash, 'hash'>): Promise<Buffer> {
  const options = { N: how.cost, r: how.blockSize, p: how.parallelism, maxmem: MEMORY_BYTES };
  // Keyboards differ in whether they send an accented letter as one code point or two.
  const text = password.normalize('NFC');
  return new Promise((resolve, reject) => {
    scrypt(text, Buffer.from(how.salt, 'hex'), HASH_BYTES, options, (error, key) => {
      if (error === null) resolve(key);
      else reject(error);
    });
  });
}
