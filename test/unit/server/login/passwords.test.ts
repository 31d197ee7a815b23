import { beforeEach, describe, expect, it } from 'vitest';
import { networkOf } from '../../../../src/server/login/login-attempts.js';
import { Passwords } from '../../../../src/server/login/passwords.js';
import { MetricsRecorder } from '../../../../src/sim/recorders.js';
import { asError } from '../../../../src/stdx/as-error.js';
import { cheapHash } from '../../../support/security/users.js';

const RIGHT = 'caf\u00e9 au lait';
const HASH = await cheapHash(RIGHT);

let nowMs: number;
let metrics: MetricsRecorder;
let passwords: Passwords;

beforeEach(() => {
  nowMs = 0;
  metrics = new MetricsRecorder();
  passwords = new Passwords({ clock: { monotonicMs: () => nowMs }, metrics });
});

function verify(password: string, host = '10.0.0.1', user = 'app'): Promise<boolean | string> {
  return passwords
    .verify({ user, password, host }, HASH)
    .catch((error: unknown) => asError(error).message);
}

function times<T>(count: number, run: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => run(at)));
}

const hashes = (): unknown => metrics.value('kv_password_hashes_total');

describe('checking passwords', () => {
  it('runs scrypt once for a right password, however many clients use it', async () => {
    expect(new Set(await times(100, () => verify(RIGHT)))).toEqual(new Set([true]));
    expect(await verify(RIGHT, '10.0.0.2')).toBe(true);
    expect(hashes()).toBe(1);
  });

  it('accepts either Unicode form of an accent', async () => {
    expect(await verify(RIGHT.normalize('NFD'))).toBe(true);
  });

  it('runs scrypt for an unknown user too', async () => {
    expect(await passwords.verify({ user: 'nobody', password: '', host: '::1' })).toBe(false);
    expect(hashes()).toBe(1);
  });

  it('allows five failures, even at once, then doubles the wait up to a minute', async () => {
    await times(7, (at) => verify(`guess ${at}`));
    expect(hashes()).toBe(5);
    for (const seconds of [1, 2, 4, 8, 16, 32, 60, 60]) {
      expect(await verify(RIGHT)).toContain(`try again in ${seconds}s`);
      nowMs += seconds * 1000;
      expect(await verify(`guess at ${nowMs}`)).toBe(false);
    }
    nowMs += 15 * 60_000;
    expect(await times(2, (at) => verify(`later ${at}`))).toEqual([false, false]);
  });

  it('delays neither another address nor a password that was verified before', async () => {
    await times(10, (at) => verify(`guess ${at}`));
    expect(await verify(RIGHT, '10.0.0.2')).toBe(true);
    expect(await verify(RIGHT)).toBe(true);
    expect(await verify('one more')).toContain('too many failed logins');
  });

  it('does not reveal a verified password to an address that keeps guessing', async () => {
    await verify(RIGHT);
    await times(40, (at) => verify(`guess ${at}`));
    expect(await verify(RIGHT)).toBe(await verify('one more'));
    nowMs += 1000;
    expect(await verify(RIGHT)).toBe(true);
  });

  it('counts a repeated wrong password once', async () => {
    for (let tries = 0; tries < 50; tries++) expect(await verify('outdated')).toBe(false);
    expect(await verify(RIGHT)).toBe(true);
    expect(hashes()).toBe(2);
  });

  it('queues 32 checks, and takes at most 8 from one address', async () => {
    const ends = await times(40, (at) => verify(`guess ${at}`, `10.0.1.${at}`));
    expect(ends.at(-1)).toContain('checking too many passwords');
    expect(hashes()).toBe(33);
    await times(40, (at) => verify('guess', '10.0.2.1', `user${at}`));
    expect(hashes()).toBe(33 + 8);
  });

  it.each([
    ['10.0.0.1', '10.0.0.1'],
    ['::ffff:10.0.0.1', '10.0.0.1'],
    ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
    ['2001::2:3:4:5:6', '2001:0:0:2'],
    ['fe80::1%eth0.5', 'fe80:0:0:0'],
  ])('counts failures from %s under %s', (host, network) => {
    expect(networkOf(host)).toBe(network);
  });
});
