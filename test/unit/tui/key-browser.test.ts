import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { valueLines } from '../../../src/tui/text/value-lines.js';
import { fakeOwners } from '../../support/tui/fake-source.js';
import { greeting, open } from './open-dashboard.js';

describe('the Keys view', () => {
  it("shows the TTL, each replica's whole version and the value", async () => {
    const { see, tty } = open({ initialView: 'keys' });
    await see(/user:1 +3 B +5s ago +1m30s[^]*n2 .*0199f3a2b4c80000-5eed000000000001[^]*Ada/);
    tty.type(']');
    expect(await see(/namespace secret[^]*missing role: reader/)).not.toContain('Ada');
  });

  it('finds a binary key, and shows escape sequences as text', async () => {
    const { see, tty, source } = open();
    source.stored.set('\xff\x1b[2J', '\x1b[2Jgone\u202e');
    tty.type('0/\\xff\r');
    await see(/1 key [^]*0xff1b5b324a[^]*\\u001b\[2Jgone\\u202e/);
  });

  it('bounds the scan for a rare prefix, finds a whole key, and continues on request', async () => {
    const { see, tty, source } = open();
    for (let i = 1; i < 4000; i++) source.stored.set(`k${i}`, 'v');
    source.stored.delete('k399');
    source.stored.set('k399', 'the last');
    tty.type(':keys k399\r');
    await see(/1 key, 50.*m for more[^]*the last/);
    expect(source.pages).toBe(20);
    tty.type('m');
    await see('11 keys   prefix');
  });

  it('takes a prefix in hex, which also finds text that looks the same', async () => {
    const { see, tty, source } = open();
    for (const key of ['\xff\x00a', '\xff\x01', '0xff00 text']) source.stored.set(key, 'v');
    tty.type('0/0xff00\r');
    await see(/2 keys [^]*0xff00 text[^]*0xff0061/);
  });

  it('reads a changed or deleted value again, and says when', async () => {
    const { see, source, pass } = open({ initialView: 'keys' });
    const later = (): void => {
      pass(2600);
      source.send(greeting('n1'));
    };
    await see(/listed at [\d:]{8}[^]*value, read at [\d:]{8}[^]*Ada/);
    source.stored.set('user:1', 'Grace');
    later();
    await see(/user:1 +5 B[^]*Grace/);
    source.stored.delete('user:1');
    source.stored.set('user:2', 'Edsger');
    later();
    await see(/user:2[^]*Edsger/);
  });

  it('follows the keys of a prefix that change, newest first', async () => {
    const { see, tty, source, pass } = open({ initialView: 'keys' });
    const change = (...keys: readonly string[]): void => {
      source.changed.push(...keys);
      pass(1000);
      source.send(greeting('n1'));
    };
    await see('Ada');
    tty.type('f/user:\r');
    await see(/0 keys +following +prefix user:/);
    change('user:1', 'other', 'user:2');
    await see(/2 keys [^]*user:2 +gone[^]*user:1 +3 B/);
    change(...new Array<string>(101).fill('user:1'));
    await see(/2 keys .*some skipped[^]*user:1 +3 B[^]*user:2/);
    tty.type(']');
    await see('the feed is off');
    tty.type(']');
    await see(/namespace default +0 keys/);
    tty.type('f');
    await see(/1 key +prefix user: +listed at/);
  });

  it('marks a replica with an older version', async () => {
    const owners = fakeOwners(new Uint8Array());
    const replicas = owners.replicas.with(1, { ...owners.replicas[1]!, version: '0100' });
    const { see, tty, source } = open();
    source.owners = async () => ({ ...owners, replicas });
    tty.type('0');
    await see(/n2 .*present[^]*n3 .*stale[^]*n4 .*unknown/);
  });

  it('leaves no active character in any value, and bounds a large one', async () => {
    const texts = fc.string({ unit: 'binary-ascii' }).map((text) => Buffer.from(`${text}\x9b`));
    await fc.assert(
      fc.property(fc.oneof(fc.uint8Array(), texts), (value) => {
        expect(valueLines([{ value }]).join('')).not.toMatch(/[\p{Cc}\p{Cf}]/u);
      }),
    );
    expect(valueLines([{ value: new Uint8Array(1 << 20) }])).toHaveLength(1025);
  });
});
