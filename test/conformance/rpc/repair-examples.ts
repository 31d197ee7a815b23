import type { RepairRequestBody, RepairReply } from '../../../src/core/repair/repair-messages.js';

const version = { ms: 1_767_225_600_123, logical: 7, writerHi: 0xdead_beef, writerLo: 1 };
const dataKey = Uint8Array.of(0x64, 0, 0, 0, 1, 0, 0, 0x10, 0, 0x6b);
const record = Uint8Array.of(1, 2, 3);
const digest = {
  version,
  checksum: 0xffff_fffe,
  tombstone: false,
  expiresAtMs: undefined,
  sizeBytes: 3,
};
const runs = [
  { from: 0, to: 1 },
  { from: 1_048_575, to: 1_048_576 },
];
const position = { chain: 0xffff_ffff, number: 2 ** 40, run: 7 };
const unplaced = { number: 0, run: 0, atMs: 0 };
const inherited = { ...unplaced, origin: { member: 3, chain: 0, number: 2 ** 40 }, notes: record };

/** Every kind of repair request, each with a reply. */
export const REPAIR_EXAMPLES: readonly (readonly [RepairRequestBody, RepairReply])[] = [
  [
    { kind: 'begin', runs },
    {
      kind: 'begun',
      boot: 9,
      watermarks: [{ from: 0, to: 7, value: version.ms }],
      hasLost: true,
      hasHints: true,
    },
  ],
  [
    { kind: 'settle', watermarks: [{ from: 3, to: 7, value: version.ms }], after: undefined },
    { kind: 'settled', dropped: 12, until: dataKey },
  ],
  [
    { kind: 'settle', watermarks: [{ from: 3, to: 7, value: version.ms }], after: dataKey },
    { kind: 'settled', dropped: 0, until: undefined },
  ],
  [
    {
      kind: 'settle',
      watermarks: [{ from: 3, to: 7, value: 5 }],
      raise: {
        cutOffs: [{ from: 3, to: 7, deletedMs: 5, expiredMs: version.ms }],
        isNew: true,
        boot: 2,
      },
      after: undefined,
    },
    { kind: 'settled', dropped: 0, until: undefined },
  ],
  [
    { kind: 'list', slot: 1, after: undefined, parts: [] },
    {
      kind: 'listed',
      copies: [],
      unreadable: [],
      watermarkMs: 0,
      imageMs: version.ms,
      until: undefined,
    },
  ],
  [
    { kind: 'hashes', runs, pieces: 2 },
    { kind: 'hashes', hashes: Uint32Array.of(1, 2, 0xffff_ffff, 0), records: [0, 5_000_000_000] },
  ],
  [
    { kind: 'spans', slot: 1, from: undefined },
    {
      kind: 'spans',
      spans: [{ start: dataKey, records: 700, hash: { hi: 0xffff_ffff, lo: 1 } }],
      next: dataKey,
    },
  ],
  [
    { kind: 'spans', slot: 1, from: dataKey },
    { kind: 'spans', spans: [], next: undefined },
  ],
  [
    { kind: 'list', slot: 1, after: undefined, parts: [], range: { gte: dataKey, lt: dataKey } },
    { kind: 'listed', copies: [], unreadable: [], watermarkMs: 0, until: undefined },
  ],
  [
    { kind: 'sums', slots: [0, 1_048_575], seed: { hi: 0xffff_ffff, lo: 0 } },
    { kind: 'sums', slots: [Uint32Array.of(1, 2, 0, 0xffff_ffff), undefined] },
  ],
  [
    { kind: 'sums', slots: [7], seed: { hi: 0, lo: 1 } },
    { kind: 'sums', slots: [undefined] },
  ],
  // The reply of a release that ignores the seed.
  [
    { kind: 'sums', slots: [7], seed: { hi: 0, lo: 1 } },
    { kind: 'hashes', hashes: Uint32Array.of(1, 2), records: [] },
  ],
  [
    {
      kind: 'list',
      slot: 5,
      after: undefined,
      parts: [],
      more: [{ slot: 6, parts: [{ from: 0, to: 1 }] }],
    },
    {
      kind: 'listed',
      copies: [],
      unreadable: [],
      watermarkMs: 0,
      until: undefined,
      more: [{ kind: 'listed', copies: [], unreadable: [dataKey], watermarkMs: 7, until: dataKey }],
    },
  ],
  [
    {
      kind: 'list',
      slot: 5,
      after: dataKey,
      parts: [
        { from: 0, to: 1 },
        { from: 7, to: 1024 },
      ],
    },
    {
      kind: 'listed',
      copies: [
        { dataKey, digest },
        { dataKey, digest: { ...digest, tombstone: true, expiresAtMs: version.ms, sizeBytes: 0 } },
      ],
      unreadable: [dataKey, dataKey],
      watermarkMs: version.ms,
      until: dataKey,
    },
  ],
  [
    { kind: 'fetch', dataKeys: [dataKey, dataKey] },
    { kind: 'fetched', records: [record, undefined] },
  ],
  [
    { kind: 'scan', runs, after: undefined, pageBytes: 2 ** 20 },
    {
      kind: 'scanned',
      copies: [{ dataKey, record }],
      until: dataKey,
      clients: { state: 'served', pressure: 0.25, share: 0.5 },
    },
  ],
  [
    {
      ...{ kind: 'notes', feed: 9, after: position, fromOldest: false, prefix: record },
      ...{ fromToken: 0, toToken: 2 ** 32, limit: 16, waitMs: 1, listsOpen: true },
    },
    {
      ...{ kind: 'noted', entries: [{ ...inherited, number: 1, run: 7, atMs: version.ms }] },
      ...{ until: position, untilMs: version.ms, head: 2 ** 40, open: record },
      ...{ isLost: true, isRecovering: true, epoch: 12 },
    },
  ],
  [{ kind: 'inherit', feed: 9, entries: [inherited] }, { kind: 'completed' }],
  [
    {
      kind: 'scan',
      runs: [],
      after: undefined,
      pageBytes: 0,
      log: { driver: 'n4', wanted: [{ namespace: 7, runs }], held: 3 },
    },
    {
      kind: 'scanned',
      copies: [],
      until: undefined,
      clients: { state: 'none', pressure: 0 },
      log: { namespaces: [7], samples: [dataKey], isLast: true },
    },
  ],
  [
    { kind: 'scan', runs, after: dataKey, pageBytes: 1 },
    { kind: 'scanned', copies: [], until: undefined, clients: { state: 'none', pressure: 0 } },
  ],
  [
    {
      kind: 'apply',
      copies: [{ dataKey, record }],
      drops: [{ dataKey, digest: { version, checksum: 17 } }],
    },
    { kind: 'applied', queuedBytes: 2 ** 40, clients: { state: 'late', pressure: 1 } },
  ],
  [
    {
      kind: 'apply',
      copies: [{ dataKey, record }],
      drops: [],
      forwardTo: ['a', 'b'],
      restores: true,
    },
    { kind: 'applied', queuedBytes: 0, clients: { state: 'late', pressure: 1 }, forwarded: ['b'] },
  ],
  [
    { kind: 'complete', runs, watermarkMs: version.ms, boot: 9, agoMs: 1234 },
    { kind: 'completed' },
  ],
  [
    { kind: 'mend', runs, since: undefined },
    { kind: 'mended', boot: 9, nowMs: 12.5, beganMs: [-1, 3.25] },
  ],
  [
    { kind: 'mend', runs, since: { boot: 9, nowMs: 12.5 } },
    { kind: 'mended', boot: 10, nowMs: 0, beganMs: [-1, -1] },
  ],
];
