import { describe, expect, it } from 'vitest';
import { renderGossip, renderGossipMatrix } from '../../../src/cli/cluster/render-gossip.js';
import { renderStatus } from '../../../src/cli/cluster/render-status.js';
import { allCodes } from '../../../src/cli/errors/explained.js';
import {
  renderAlertRow,
  renderCodes,
  renderErrorRow,
} from '../../../src/cli/errors/render-error-row.js';
import { renderHints } from '../../../src/cli/hints/render-hints.js';
import { renderTrace, summariseTrace } from '../../../src/cli/keys/render-trace.js';
import {
  renderNamespace,
  renderNamespaceChanged,
  renderNamespaces,
} from '../../../src/cli/namespace/render-namespaces.js';
import { renderNodeDetail } from '../../../src/cli/node/render-node-detail.js';
import { renderNodeList } from '../../../src/cli/node/render-node-list.js';
import type { RenderOptions } from '../../../src/cli/output/render-options.js';
import { renderOwners } from '../../../src/cli/ring/render-owners.js';
import { renderRing } from '../../../src/cli/ring/render-ring.js';
import { renderStorage } from '../../../src/cli/storage/render-storage.js';
import { renderJobs } from '../../../src/cli/storage/render-storage-jobs.js';
import { renderTombstones } from '../../../src/cli/storage/render-tombstones.js';
import { ALERTS } from '../../../src/core/alert-codes.js';
import { ERRORS } from '../../../src/core/errors.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { textWidth } from '../../../src/host/text-width.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { FAILURES } from '../../support/latency/figures.js';
import { testGoldenViews } from '../../support/cli/golden-views.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';
import { NAMESPACE_CHANGED, NAMESPACES } from '../../support/views/example-namespaces.js';
import {
  exampleJobs,
  exampleStorage,
  exampleTombstones,
  manyTombstones,
  STORAGE_AT_MS,
} from '../../support/views/example-storage.js';
import {
  exampleDetail,
  exampleGossip,
  exampleOwners,
  exampleRing,
  exampleStatus,
  exampleTrace,
  healthyStatus,
} from '../../support/views/example-views.js';

const { key } = exampleOwners;
const ranges = [
  { start: 0x01545000, end: 0x01867000, replicas: ['n1', 'n3', 'n2'] },
  { start: 0xff384000, end: 0x01545000, replicas: ['n2', 'n1', 'n3'] },
];

/** n1 is replaying to n4, n2 is paused, and some hints were dropped. */
const replaying: StatusView = {
  ...exampleStatus,
  nodes: exampleStatus.nodes.map((node) => {
    const { report } = node;
    if (report === undefined) return { ...node, state: 'up' };
    const rate = { bytesPerSecond: 4 * 1024 * 1024, state: 'replaying' } as const;
    const hints = report.hints.map((one) =>
      node.name === 'n1' ? { ...one, ...rate } : { ...one, state: 'paused' as const },
    );
    return { ...node, report: { ...report, hints, repairMarkedSlots: 12 } };
  }),
};

/** The disks of all nodes are full. */
const readOnlyStatus: StatusView = {
  ...healthyStatus,
  health: 'CRITICAL',
  ranges: { ...healthyStatus.ranges, readOnly: healthyStatus.ranges.total },
};

/** The value has expired on one replica and expires soon on another. */
const expiringOwners = {
  ...exampleOwners,
  replicas: exampleOwners.replicas.map((owner, i) => ({
    ...owner,
    expiresAtMs: [exampleOwners.atMs - 5_000, exampleOwners.atMs + 90_000, undefined][i],
  })),
};

const views: Readonly<Record<string, (options: RenderOptions) => string>> = {
  status: (options) => renderStatus(exampleStatus, options),
  'status-healthy': (options) => renderStatus(healthyStatus, options),
  'status-read-only': (options) => renderStatus(readOnlyStatus, options),
  'status-failures': (options) => renderStatus({ ...healthyStatus, ...FAILURES }, options),
  'node-list': (options) => renderNodeList(exampleStatus, options),
  'node-show': (options) => renderNodeDetail(exampleDetail, options),
  'ring-show': (options) => renderRing(exampleRing, options),
  'ring-show-all': (options) => renderRing({ ...exampleRing, ranges }, options),
  'ring-owners': (options) => renderOwners(exampleOwners, { offline: false }, options),
  'ring-owners-offline': (options) => renderOwners(exampleOwners, { offline: true }, options),
  gossip: (options) => renderGossip(exampleGossip, options),
  'gossip-matrix': (options) => renderGossipMatrix(exampleGossip, options),
  hints: (options) => renderHints(exampleStatus, options),
  'hints-replaying': (options) => renderHints(replaying, options),
  'hints-none': (options) => renderHints(healthyStatus, options),
  storage: (options) => renderStorage(exampleStorage, options, STORAGE_AT_MS),
  'storage-node': (options) => renderStorage(exampleStorage.slice(0, 1), options, STORAGE_AT_MS),
  tombstones: (options) => renderTombstones(exampleTombstones, options),
  'tombstones-node': (options) => renderTombstones(exampleTombstones.slice(0, 1), options),
  'tombstones-many': (options) => renderTombstones(manyTombstones, options),
  'storage-jobs': (options) => renderJobs(exampleJobs, options),
  namespaces: (options) => renderNamespaces(NAMESPACES, options),
  namespace: (options) => renderNamespace(NAMESPACES.namespaces[0]!, options),
  'namespace-created': (options) => renderNamespaceChanged(NAMESPACE_CHANGED, 'created', options),
  'namespace-dropped': (options) => renderNamespaceChanged(NAMESPACE_CHANGED, 'dropped', options),
  'ring-owners-expiring': (options) => renderOwners(expiringOwners, { offline: false }, options),
  'ring-owners-namespace': (options) =>
    renderOwners({ ...exampleOwners, namespace: 'orders' }, { offline: true }, options),
  trace: (options) => renderTrace(exampleTrace, key, options),
  'trace-summary': (options) => summariseTrace(exampleTrace, key, options),
  explain: (options) => renderErrorRow('KV_UNAVAILABLE', ERRORS.KV_UNAVAILABLE, options),
  'explain-alert': (options) => renderAlertRow('KV_RECOVERING', ALERTS.KV_RECOVERING, options),
  'explain-all': (options) =>
    renderCodes(
      allCodes().filter(({ code }) => /HINTS_HELD|HINTED_ONLY|NODES_BEHIND/.test(code)),
      options,
    ),
};

describe('the view', () => {
  testGoldenViews(views, import.meta.url, [60, 80, 100, 132]);
});

describe('a wide view', () => {
  it('shows the fields that do not fit in 80 columns', () => {
    const wide = renderStatus(exampleStatus, { ...PLAIN_OPTIONS, wide: true });

    expect(wide).toContain('10.0.0.13:9400');
    expect(wide).toContain('10.0.0.14:8400: no response');
    expect(renderStatus(exampleStatus, PLAIN_OPTIONS)).not.toContain('10.0.0.13:9400');
  });

  it('includes namespaces without tombstones', () => {
    const wide = renderTombstones(manyTombstones, { ...PLAIN_OPTIONS, wide: true });

    expect(wide.match(/^n\d +(default|orders|sessions-of-visitors) /gm)).toHaveLength(8);
    expect(wide).not.toContain('hidden');
  });

  it('shows full versions', () => {
    const wide = renderOwners(exampleOwners, { offline: false }, { ...PLAIN_OPTIONS, wide: true });

    expect(wide).toContain('01a2044a7bba0003-7a26c5eac7adda10');
  });
});

describe('a view without its header', () => {
  it('has only the rows', () => {
    const text = renderNodeList(exampleStatus, { ...PLAIN_OPTIONS, header: false });

    expect(text.split('\n').map((line) => line.slice(0, 4))).toEqual([
      ...['* n1', '  n2', '  n3', 'x n4', '  n5', '+ n6'],
      '',
    ]);
  });
});

describe('the owners of a key with siblings', () => {
  it('show which replicas agree', () => {
    const sets = (...checksums: number[]): unknown => {
      const owner = exampleOwners.replicas[0]!;
      const replicas = checksums.map((setChecksum) => ({ ...owner, setChecksum }));
      const view = { ...exampleOwners, mode: 'siblings', replicas } as const;
      return renderOwners(view, { offline: false }, PLAIN_OPTIONS).match(
        /same set|differs \S+ \S+/g,
      );
    };
    expect(sets(7, 7)).toEqual(['same set', 'same set']);
    expect(sets(7, 9, 7)).toEqual(['differs (set 1)', 'differs (set 2)', 'differs (set 1)']);
  });
});

describe('a ring', () => {
  it('is drawn with block characters on a Unicode terminal', () => {
    expect(renderRing(exampleRing, { ...PLAIN_OPTIONS, unicode: true })).toContain('▇▄▁█▅▂█▆▃');
  });
});

describe('a gossip matrix of many nodes', () => {
  it('is drawn in blocks that fit the width', () => {
    const nodes = Array.from({ length: 40 }, (_, i) => ({
      ...exampleGossip.nodes[0]!,
      name: `node-${i}`,
    }));
    const text = renderGossipMatrix({ ...exampleGossip, nodes }, PLAIN_OPTIONS);

    expect(text.match(/from\\sees/g)?.length).toBe(5);
    for (const { name } of nodes) expect(text).toContain(` ${name}`);
    expect(Math.max(...text.split('\n').map(textWidth))).toBeLessThanOrEqual(80);
  });

  it('treats a node named constructor like any other that a peer does not know', () => {
    const rows = (name: string): readonly string[] => {
      const nodes = [{ ...exampleGossip.nodes[0]!, name }];
      return renderGossipMatrix(
        { ...exampleGossip, nodes },
        { ...PLAIN_OPTIONS, header: false },
      ).split('\n');
    };
    expect(rows('constructor')).toEqual(rows('constructed'));
  });
});

describe('a view in a pipe', () => {
  const pipe: RenderOptions = { ...PLAIN_OPTIONS, bounded: false };
  const name = '製品カタログ-'.repeat(12);

  it('never truncates names', () => {
    const nodes = exampleStatus.nodes.map((node) => ({ ...node, name }));
    const status = { ...exampleStatus, nodes };
    const gossip = { ...exampleGossip, nodes: exampleGossip.nodes.map((n) => ({ ...n, name })) };
    const ring = { ...exampleRing, nodes: exampleRing.nodes.map((n) => ({ ...n, name })) };
    const trace = {
      ...exampleTrace,
      steps: exampleTrace.steps.map((step) => ({ ...step, node: name, note: name })),
    };
    for (const text of [
      renderStatus(status, pipe),
      renderNodeList(status, pipe),
      renderGossip(gossip, pipe),
      renderGossipMatrix(gossip, pipe),
      renderRing(ring, pipe),
      renderTrace(trace, key, pipe),
      renderOwners({ ...exampleOwners, key: utf8Encode(name) }, { offline: true }, pipe),
    ]) {
      expect(text).toContain(name);
      expect(text).not.toContain('…');
    }
  });
});

describe('untrusted text', () => {
  it('cannot inject escape sequences or reverse the text direction', () => {
    const evil = 'x\u001B[2Jx\u202Ex';
    const status = {
      ...exampleStatus,
      cluster: evil,
      nodes: exampleStatus.nodes.map((node) => ({ ...node, rack: evil, name: evil })),
      alerts: exampleStatus.alerts.map((alert) => ({ ...alert, message: evil, hints: [evil] })),
    };

    expect(renderStatus(status, PLAIN_OPTIONS)).not.toMatch(/[\u001B\u202E]/);
  });
});

it('the storage table has the ratio once a node compresses', () => {
  const view = exampleStorage[0]!;
  const shard = view.shards[0]!;
  const shards = [
    { ...shard, compressionRatio: 0.37, log: shard.log && { ...shard.log, savedBytes: 1 } },
  ];
  expect(renderStorage([{ ...view, shards }], PLAIN_OPTIONS, 0)).toMatch(/RATIO.*\n.* 0\.37 /);
});

it('the storage table has the space to free once a cleanup has a mebibyte left', () => {
  const job = { job: 'cleanup-n1', kind: 'cleanup', state: 'running', unit: 'byte' } as const;
  const texts = { step: 'removing', about: 'unowned ranges', node: 'n1', problem: '' };
  const withLeft = (total: number): string => {
    const cleanups = { rows: [{ ...job, ...texts, done: 0, total }], ended: [], garbageBytes: 0 };
    return renderStorage([{ ...exampleStorage[0]!, cleanups }], PLAIN_OPTIONS, 0);
  };
  expect(withLeft(3 * 1024 * 1024)).toMatch(/TO FREE.*\n.* 3\.0 MiB /);
  expect(withLeft(470)).not.toContain('TO FREE');
});
