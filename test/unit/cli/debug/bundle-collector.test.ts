import { readdirSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import Bundle from '../../../../src/commands/debug/bundle.js';
import { KvError } from '../../../../src/core/errors.js';
import { quoteBytes } from '../../../../src/core/quote-bytes.js';
import { temporaryDir } from '../../../support/temporary-dir.js';
import { DESCRIBE, EVENTS, GOSSIP, STATUS } from '../../../support/views/every-field.js';
import { HOT_VIEW } from '../../../support/views/traffic-views.js';
import { runCommand } from '../../../support/cli/run-command.js';

const key = Buffer.from('MARK');
const describe = async () => DESCRIBE;

it.each([
  `the record of ${quoteBytes(key)} is corrupt`,
  `${quoteBytes(Buffer.from('a"MARK\\'))} holds ${quoteBytes(key)}`,
  `the record of ${quoteBytes(Buffer.from([0xff, ...key]))}`,
  'a stray " before "MARK"',
  'cut short: "a\\"MARK',
  'Corruption: corrupted key for : \0\nMARK',
  "overlap at 'it's MARK' @ 7",
  'https://id:a/MARK@store.example/b?signature=MARK',
])('removes the private part of %j from every file', async (message) => {
  const file = `${temporaryDir()}/b`;
  await runCommand(Bundle, [file], {
    nodes: {
      describe,
      gossip: async () => GOSSIP,
      status: async () => ({ ...STATUS, alerts: [{ ...STATUS.alerts[0]!, message }] }),
      events: async () =>
        [message, "n1's range 0x10..0x20"].map((text) => ({ ...EVENTS[0]!, message: text })),
      hot: async () => ({ ...HOT_VIEW, keys: [{ ...HOT_VIEW.keys[0]!, key }] }),
      storage: () => Promise.reject(new KvError('KV_CORRUPT', message)),
      diagnostics: async () => ({
        settings: [{ name: 'a', value: message, source: '' }],
        metrics: '',
      }),
    },
  });
  const text = gunzipSync(readFileSync(file)).toString();
  expect(text).not.toMatch(/MARK|4d41524b|77,\s+65/);
  expect(text.match(/^.*\[removed\]/gm)).toHaveLength(5);
  expect(text).toContain("n1's range 0x10..0x20");
});

it('starts no call after its time, and still writes the archive', async () => {
  const slow = async () => {
    for (const endMs = performance.now() + 2; performance.now() < endMs;)
      await new Promise(setImmediate);
    return DESCRIBE;
  };
  const argv = [`${temporaryDir()}/b`, '--max-time', '1ms'];
  const run = await runCommand(Bundle, argv, { nodes: { describe: slow, events: async () => [] } });
  expect(run.stdout).toContain('from 0 of 1 nodes');
  expect(run.stderr).toContain('--max-time');
});

it.each([
  [77, () => Promise.reject(new KvError('KV_FORBIDDEN', 'log in'))],
  [130, () => new Promise<never>(() => void process.emit('SIGINT'))],
])('leaves no file if it exits with %i', async (exit, status) => {
  const dir = temporaryDir();
  const run = await runCommand(Bundle, [`${dir}/b`], { nodes: { describe, status } });
  expect([run.exit, readdirSync(dir)]).toEqual([exit, []]);
});
