import { describe, expect, it } from 'vitest';
import { bucketOf, BUCKETS, p99Of } from '../../../../src/core/latency/buckets.js';
import { diagnose } from '../../../../src/core/latency/diagnosis.js';
import type { LatencyFigures, PeerFigures } from '../../../../src/core/latency/latency-views.js';
import { blamelessFinding, reasonOf } from '../../../../src/wording/latency-findings.js';
import { HEALTHY_FIGURES } from '../../../support/latency/figures.js';

type Signs = Partial<LatencyFigures>;

function evidenceOf(p99Ms: number | undefined, ...signs: Signs[]) {
  const nodes = [0, 1, 2].map((at) => ({
    node: `n${at + 1}`,
    figures: { ...HEALTHY_FIGURES, ...signs[at] },
  }));
  return { targetMs: 10, readP99Ms: p99Ms, writeP99Ms: p99Ms, nodes, silent: [] };
}

function blamed(p99Ms: number, ...signs: Signs[]): readonly string[] {
  const evidence = evidenceOf(p99Ms, ...signs);
  return diagnose(evidence).map((suspect) => {
    expect(reasonOf(suspect, evidence)).toContain(suspect.nodes[0]);
    expect(reasonOf(suspect, evidence)).not.toMatch(/NaN|undefined|Infinity/);
    return [suspect.cause, ...suspect.nodes].join(' ');
  });
}

const hears = (...nodes: string[]): Signs => ({
  peers: nodes.map((node) => ({ node, replies: 300, meanMs: 40, fastestMs: 35 })),
});
const BACKUP = { background: [{ kind: 'backup', share: 0.4 }] };
const DISK = { syncs: 240, slowSyncs: 240, slowSyncMs: 41, syncMeanMs: 41 };
/** Stalls make the disk and the background work look slow too. */
const STALLS = { stalledShare: 0.6, lagMs: 30, slowSyncs: 30, slowSyncMs: 150, ...BACKUP };

describe('the diagnosis', () => {
  it.each<[string, Signs]>([
    ['cpu-quota', { ...STALLS, throttledShare: 0.6, cpuWaitShare: 0.7 }],
    ['cpu-steal', { ...STALLS, stolenShare: 0.5, cpuWaitShare: 0.6 }],
    ['cpu-shortage', { ...STALLS, cpuWaitShare: 0.8 }],
    ['paused', { ...STALLS, pausedShare: 0.6 }],
    ['garbage-collection', { ...STALLS, gcShare: 0.5, cpuShare: 0.8, pausedShare: 0.1 }],
    ['slow-disk', { ...DISK, ...BACKUP, contendedOperations: 400 }],
    ['slow-disk', { slowSyncs: 20, slowSyncMs: 200 }],
    ['slow-disk', { diskStalled: true }],
    ['disk-reads', { slowMisses: 200, slowMissMs: 20 }],
    ['thread-full', { cpuShare: 0.45, cpuWaitShare: 0.54 }],
    ['thread-full', { cpuShare: 0.9, cpuWaitShare: 0.08 }],
    ['background', { background: [{ kind: 'scripts', share: 0.9 }] }],
  ])('names %s instead of its effects, even if clients do not notice', (cause, signs) => {
    for (const p99Ms of [5, 80])
      expect(blamed(p99Ms, hears('n2'), signs, hears('n2'))).toEqual([`${cause} n2`]);
  });

  it.each<[string, Signs]>([
    ['background', BACKUP],
    ['hot-key', { hotOperations: 600 }],
    ['large-values', { largeOperations: 50, largeBytes: 5e7 }],
    ['contention', { contendedOperations: 400 }],
    ['distance', { remoteReplyMs: 70, slowOperations: 330 }],
  ])('names %s only if operations are slow', (cause, signs) => {
    expect(blamed(80, signs)).toEqual([`${cause} n1`]);
    expect(blamed(5, signs)).toEqual([]);
  });

  it('blames neither rare slow reads nor replication that no client awaits', () => {
    expect(blamed(5, { cacheHitShare: 0.9998, cacheMisses: 20, slowMisses: 9 })).toEqual([]);
    expect(blamed(25, { remoteReplyMs: 30 })).toEqual([]);
  });

  it('names several faulty nodes, also if none is healthy', () => {
    expect(blamed(80, DISK, DISK, DISK)).toEqual(['slow-disk n1 n2 n3']);
  });

  it('ranks causes by the delay that they explain', () => {
    const pauses = (ms: number): Signs => ({ pausedShare: 0.5, stalledShare: 0.5, lagMs: ms / 4 });
    expect(blamed(80, DISK, pauses(500))).toEqual(['paused n2', 'slow-disk n1']);
    expect(blamed(80, DISK, pauses(20))).toEqual(['slow-disk n1', 'paused n2']);
    const scans = (share: number, cpuWaitShare: number): Signs[] =>
      [0, 1, 2].map(() => ({ background: [{ kind: 'scans', share }], cpuWaitShare }));
    const [cores, work] = ['cpu-shortage n1 n2 n3', 'background n1 n2 n3'];
    for (const p99Ms of [16, 80])
      expect(blamed(p99Ms, ...scans(0.07, 0.58))).toEqual([cores, work]);
    expect(blamed(80, ...scans(0.4, 0.4))).toEqual([work, cores]);
  });

  it('blames no disk that is as fast as the others', () => {
    const others = { syncMeanMs: 29, slowSyncs: 0 };
    expect(blamed(15, { ...DISK, slowSyncMs: 19, syncMeanMs: 19 }, others, others)).toEqual([]);
  });

  it('lets a slow disk explain only the writes that wait for it', () => {
    const slows = (readP99Ms: number, writeP99Ms: number) =>
      diagnose({ ...evidenceOf(0, DISK), readP99Ms, writeP99Ms })[0]?.slows;
    expect([slows(50, 50), slows(50, 5), slows(5, 12)]).toEqual([['writes'], [], []]);
  });

  it('names a disk with rare long delays, unless its thread or all disks have them', () => {
    const usual = { syncP99Ms: 7, slowSyncs: 5 };
    const syncs = { syncs: 80, slowSyncs: 8, slowSyncMs: 150, syncP99Ms: 155 };
    expect(blamed(5, usual, usual, syncs)).toEqual(['slow-disk n3']);
    expect(blamed(5, {}, {}, { slowMisses: 20, slowMissMs: 150 })).toEqual(['disk-reads n3']);
    expect(blamed(5, syncs, syncs, syncs)).toEqual([]);
    expect(blamed(5, usual, usual, { ...syncs, slowSyncs: 3, slowSyncMs: 55 })).toEqual([]);
    expect(blamed(5, usual, usual, { ...syncs, stalledShare: 0.12, longestStallMs: 160 })).toEqual(
      [],
    );
  });

  it('blames a link for replies that are only sometimes slow, unless the cores are short', () => {
    const lossy = { peers: [{ node: 'n2', replies: 300, meanMs: 50, fastestMs: 1 }] };
    const short = { cpuWaitShare: 0.4 };
    expect(blamed(80, lossy)).toEqual(['slow-link n2']);
    expect(blamed(80, { ...lossy, ...short }, short, short)).toEqual(['cpu-shortage n1 n2 n3']);
  });

  it.each<[Signs, Partial<PeerFigures>]>([
    [
      { cpuShare: 0.026, cpuWaitShare: 0.2, longestStallMs: 330 },
      { meanMs: 490, fastestMs: 370 },
    ],
    [
      { cpuShare: 0.05, cpuWaitShare: 0.46, longestStallMs: 150 },
      { meanMs: 140, fastestMs: 88 },
    ],
    [
      { cpuShare: 0.05, cpuWaitShare: 0.2, longestStallMs: 40 },
      { meanMs: 60, fastestMs: 1 },
    ],
    [
      { cpuShare: 0.4, cpuWaitShare: 0.4 },
      { meanMs: 30, fastestMs: 11 },
    ],
  ])('blames no link for a delay that a wait for a core explains: %j', (crowded, times) => {
    const peers = [{ node: 'n2', replies: 30, meanMs: 0, fastestMs: 0, ...times }];
    for (const [from, to] of [
      [crowded, {}],
      [{}, crowded],
      [crowded, crowded],
    ])
      expect(blamed(80, { peers, ...from }, { ...to }, crowded).join()).not.toContain('slow-link');
    expect(blamed(80, { peers, cpuWaitShare: 0 }, { cpuWaitShare: 0 })).toEqual(['slow-link n2']);
  });

  it('blames a link or a distance on a crowded machine only for more than its stalls explain', () => {
    const crowded = { cpuShare: 0.05, cpuWaitShare: 0.46, longestStallMs: 50 };
    const causes = (ms: number, signs: Signs): readonly string[] =>
      blamed(ms, { ...crowded, ...signs }, crowded, crowded).map((one) => one.split(' ')[0]!);
    const link = (ms: number) => ({
      peers: [{ node: 'n2', replies: 30, meanMs: ms, fastestMs: ms }],
    });
    const far = (ms: number) => ({ remoteReplyMs: ms, slowOperations: 330 });
    expect([causes(90, link(90)), causes(90, far(90))]).toEqual([
      ['cpu-shortage'],
      ['cpu-shortage'],
    ]);
    expect([causes(400, link(400))[0], causes(400, far(400))[0]]).toEqual([
      'slow-link',
      'distance',
    ]);
  });

  it('names crowded cores beside few requests, if those are slow', () => {
    const crowded = { cpuShare: 0.038, cpuWaitShare: 0.19 };
    expect(blamed(80, crowded, crowded, crowded)).toEqual(['cpu-shortage n1 n2 n3']);
    expect(blamed(12, crowded, crowded, crowded)).toEqual([]);
  });

  it('blames the node that the slow links share', () => {
    expect(blamed(80, hears('n2'), hears('n1', 'n3'), hears('n2'))).toEqual(['slow-link n2']);
    expect(blamed(80, {}, hears('n1', 'n3'))).toEqual(['slow-link n2']);
    expect(blamed(80, hears('n2'), hears('n1'))).toEqual(['slow-link n2 n1']);
    expect(blamed(5, hears('older'), hears('older'))).toEqual(['slow-peer older']);
  });

  it.each([
    [undefined, 'no-requests'],
    [9, 'outside'],
    [12, 'unknown'],
    [500, 'unknown'],
  ])('blames no healthy node for a p99 of %s', (p99Ms, cause) => {
    expect(diagnose(evidenceOf(p99Ms))).toEqual([]);
    expect(blamelessFinding(evidenceOf(p99Ms), false).cause).toBe(cause);
  });

  it('has percentiles within a quarter of the truth', () => {
    for (let ms = 0.13; ms < 16_000; ms *= 1.07) {
      const counts = Array.from({ length: BUCKETS }, (_, at) => (at === bucketOf(ms) ? 2 : 0));
      expect(Math.abs(Number(p99Of([[98], counts])) / ms - 1)).toBeLessThan(0.25);
    }
  });
});
