import { describe, expect, it } from 'vitest';
import { renderUpgrade } from '../../../../src/cli/cluster/render-upgrade.js';
import {
  upgradeView,
  type NodeFormats,
  type UpgradeView,
} from '../../../../src/cli/cluster/upgrade-view.js';
import { METADATA_FORMAT } from '../../../../src/core/metadata/cluster-metadata.js';
import { EARLIER_RELEASES } from '../../../../src/core/releases.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import { STATUS } from '../../../support/views/every-field.js';

const NEW = { metadata: METADATA_FORMAT, data: 2, metadataInUse: 12 };
const [{ release: LAST }] = EARLIER_RELEASES;
const DOWN = undefined;

function viewOf(...nodes: readonly (Omit<NodeFormats, 'nodeId'> | undefined)[]): UpgradeView {
  return upgradeView(
    nodes.map((_, i) => ({ ...STATUS.nodes[0]!, nodeId: `${i}`, name: `n${i + 1}` })),
    nodes.flatMap((formats, i) => (formats === undefined ? [] : { nodeId: `${i}`, ...formats })),
    '0.0.1',
  );
}

describe('the progress of an upgrade', () => {
  it('lets each feature wait only for the nodes that lack it', () => {
    const { features } = viewOf(NEW, { metadata: 12, data: 2 });
    expect(features.at(-1)?.waitsFor).toEqual(['n2']);
  });

  it.each([
    [12, false, 'waiting for the finish'],
    [METADATA_FORMAT, true, 'available'],
  ])('lists the new features truly at format %i', (metadataInUse, available, text) => {
    const view = viewOf({ ...NEW, metadataInUse });
    expect(view).toMatchObject({ complete: true, finished: available });
    expect(view.features.at(-1)).toMatchObject({ available });
    const shown = renderUpgrade(view, STATUS, PLAIN_OPTIONS);
    expect(shown).toMatch(new RegExp(`whole namespace +${text}`));
    expect(shown.includes('kv cluster upgrade --finish')).toBe(!available);
  });

  it('asks for the finish of the previous upgrade before any restart', () => {
    const view = viewOf({ metadata: 12, metadataInUse: 11, data: 2 });
    const shown = renderUpgrade(view, STATUS, PLAIN_OPTIONS);
    expect(shown).toContain('kv cluster upgrade --finish');
    expect(shown).not.toContain('kv cluster restart');
  });

  it('rules out going back once any node has a newer metadata entry', () => {
    const view = viewOf(NEW, { ...NEW, metadataInUse: METADATA_FORMAT }, DOWN);
    expect(view.downgrades.slice(-3).map(({ possible }) => possible)).toEqual(['no', 'no', 'no']);
    expect(view.features.flatMap(({ unconfirmed }) => unconfirmed)).toEqual([]);
  });

  it('says that a return below the last release needs all nodes stopped', () => {
    const { downgrades } = viewOf({ ...NEW, metadataInUse: 4 });
    const reasonOf = (release: string) => downgrades.find((one) => one.release === release)?.reason;
    expect(reasonOf(LAST)).not.toContain('stop');
    expect(reasonOf('0.8.0')).toContain('stop all nodes');
  });

  it('promises nothing while a node is silent', () => {
    const view = viewOf(NEW, DOWN);
    expect(view.complete).toBe(false);
    expect(new Set(view.downgrades.map(({ possible }) => possible))).toEqual(
      new Set(['unknown', 'no']),
    );
    expect(renderUpgrade(view, STATUS, PLAIN_OPTIONS)).toContain('Stop no other node');
  });

  it.each([
    ['', 'wait for the migration on n2'],
    ['9 MiB of free space', 'blocked: n2 is waiting for 9 MiB of free space'],
  ])('is not complete while a migration waits for %j', (waitsFor, text) => {
    const view = viewOf(NEW, { ...NEW, migration: { leftBytes: 1, waitsFor } });
    expect(view.complete).toBe(false);
    expect(renderUpgrade(view, STATUS, PLAIN_OPTIONS)).toContain(text);
  });

  it('tells releases with the same formats apart', () => {
    const node = STATUS.nodes[0]!;
    const members = ['0.10.0', '0.9.0'].map((release) => ({
      ...node,
      nodeId: release,
      report: node.report && { ...node.report, release },
    }));
    const { nodes } = upgradeView(
      members,
      members.map(({ nodeId }) => ({ nodeId, ...NEW })),
      '0.9.0',
    );
    expect(nodes.map(({ upgrade }) => upgrade)).toEqual(['done', 'needed']);
  });

  it.each([
    ['0.8.0', '0.9.0', METADATA_FORMAT, false],
    ['0.9.0', '0.10.0', METADATA_FORMAT, false],
    ['0.9.0', '0.9.0', METADATA_FORMAT, true],
    ['0.10.0', '0.9.0', METADATA_FORMAT, true],
  ])(
    'compares nodes that all run %s with the wanted %s',
    (...[release, wanted, metadata, complete]) => {
      const node = STATUS.nodes[0]!;
      const members = [{ ...node, report: node.report && { ...node.report, release } }];
      const view = upgradeView(members, [{ ...NEW, nodeId: node.nodeId, metadata }], wanted);
      expect(view.complete).toBe(complete);
      const text = renderUpgrade(view, STATUS, PLAIN_OPTIONS);
      expect(text).toContain(complete ? 'is complete' : `with kv ${wanted}.`);
      expect(text).toMatch(/: 0\.10\.0 +yes: /);
      expect(text).toMatch(/the formats of 0\.1\.0 to 0\.9\.0 +no: /);
    },
  );

  it('aims at the newest node if the command itself is older', () => {
    const { nodes } = viewOf(NEW, { ...NEW, metadata: METADATA_FORMAT + 1 });
    expect(nodes.map(({ upgrade }) => upgrade)).toEqual(['needed', 'done']);
  });
});
