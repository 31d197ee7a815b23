import { expect, it } from 'vitest';
import { measureIncremental, measureListing, measureMessages } from '../../../bench/size/backup.js';
import { largeCluster } from '../../../bench/size/large-cluster.js';
import {
  checkManifest,
  decodeManifest,
  encodeManifestInSteps,
} from '../../../src/core/backup/manifest.js';
import { canonicalJson } from '../../../src/core/metadata/canonical-json.js';
import { encodeSnapshot } from '../../../src/core/metadata/metadata-codec.js';
import { PACE } from '../../../src/core/pace-limits.js';
import { pause } from '../../../src/env/pause.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Pacer } from '../../../src/pacing/pacer.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { crc32c } from '../../../src/stdx/crc32c.js';
import { allSteps } from '../../../src/stdx/steps.js';
import { lowestBudget } from '../../support/cluster/fixed-budget.js';

const metadata = largeCluster(3);
const { nodeId } = metadata.members[0]!;
const backup = {
  id: '20260101-020000-abcd',
  upToMs: 1,
  isScheduled: true,
  namespaces: ['default'],
  parts: [],
  absent: [{ nodeId, name: 'n0', reason: 'n0 says ,"segments":{' }],
};
const segments = Array.from({ length: 20_000 }, (_, at) => ({
  number: at + 1,
  seed: at,
  bytes: 7,
}));
const manifest = { summary: { ...backup, metadata }, nodeId, segments };

it('listing reads 4 KiB for each further node, however many segments it has', async () => {
  const [few, many] = [await measureListing(3, 10_000), await measureListing(30, 10_000)];
  const manifests = 7 * (30 - 3);
  expect(many['opens']! - few['opens']!).toBe(manifests);
  // One summary for each backup also grows with the nodes.
  expect((many['bytes read']! - few['bytes read']!) / manifests).toBeLessThan(2 * 4096);
});

it('an incremental backup opens no more files for ten times the segments', async () => {
  const [few, many] = [await measureIncremental(50, 200), await measureIncremental(50, 2000)];
  expect(many['opens']).toBe(few['opens']);
});

it('the driver sends no tokens, and polls no faster in a larger cluster', async () => {
  const [few, many] = [await measureMessages(50), await measureMessages(150)];
  expect(many['largest request bytes']).toBeLessThan(150 * 200);
  expect(many['largest reply bytes']).toBeLessThan(few['largest reply bytes']! + 10);
  expect(many['polls a second']).toBeLessThan(200);
});

it.each([
  [false, 0.97, 1.01],
  [true, 0.1, 0.2],
] as const)(
  'with clients %j, a copy runs at %f to %f of its rate',
  async (hasClients, min, max) => {
    const scheduler = new Scheduler(eachTurn);
    const clock = new SimProcess('n1', scheduler);
    const { signal } = new AbortController();
    const [chunkBytes, chunks, bytesPerSecond] = [512 * 1024, 512, 64 * 1024 ** 2];
    const pace = new Pacer(
      { clock, background: lowestBudget(clock, () => hasClients) },
      { bytesPerSecond, ...PACE.backup },
    );
    let tookMs = NaN;
    const copyAndReadBack = async (): Promise<void> => {
      for (const sizeBytes of [chunkBytes, 0, chunkBytes])
        for (let chunk = 0; chunk < chunks; chunk++) {
          const start = pace.begin();
          await pause(clock, sizeBytes > 0 ? 4 : 2, signal);
          await pace.rest({ sizeBytes, start, usesDisk: sizeBytes > 0 }, signal);
        }
      tookMs = scheduler.nowMs();
    };
    await Promise.all([copyAndReadBack(), scheduler.advance(200_000)]);
    const share = ((2 * chunks * chunkBytes) / tookMs / bytesPerSecond) * 1000;
    expect(share).toBeGreaterThan(min);
    expect(share).toBeLessThan(max);
  },
);

it('a manifest is encoded and decoded in steps of a few thousand segments', () => {
  const bytes = allSteps(encodeManifestInSteps(manifest, {}));
  expect([...encodeManifestInSteps(manifest, {})].length).toBeGreaterThan(4);
  expect([...allSteps(checkManifest(bytes, 'it')).segments()].length).toBeGreaterThan(3);
  expect(decodeManifest(bytes, 'it')).toEqual(manifest);
});

it('manifests have the same content as those of release 0.2.0, which are read too', () => {
  const byNumber = Object.fromEntries(segments.map(({ number, ...rest }) => [number, rest]));
  const part = canonicalJson({ backup, nodeId, segments: byNumber });
  const body = `${part}\n${utf8Decode(encodeSnapshot(metadata))}\n`;
  const older = utf8Encode(`{"checksum":${crc32c(utf8Encode(body))},"kvBackup":1}\n${body}`);
  const newer = allSteps(encodeManifestInSteps(manifest, {}));
  expect(decodeManifest(older, 'it')).toEqual(manifest);
  const headOf = (bytes: Uint8Array) => allSteps(checkManifest(bytes, 'it')).head();
  expect(headOf(older)).toEqual(headOf(newer));
  expect(JSON.parse(utf8Decode(newer).split('\n')[1]!)).toEqual(JSON.parse(part));
});
