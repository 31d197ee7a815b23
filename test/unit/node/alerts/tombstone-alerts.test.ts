import { expect, it } from 'vitest';
import type { Namespace } from '../../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../../src/core/metadata/namespaces.js';
import { NEW_CLUSTER_SETTINGS } from '../../../../src/core/settings.js';
import { tombstoneAlerts } from '../../../../src/node/alerts/tombstone-alerts.js';

type Node = Parameters<typeof tombstoneAlerts>[1][number];

const GB = 1e9;
const DAY_MS = 86_400_000;
const NOW_MS = 100 * DAY_MS;

/** A node with a disk of 100 GB. Its live data and its tombstones are in different namespaces. */
function node(
  name: string,
  { liveGb = 1, deadGb = 20, deletes = 0, repairedMs = 0, writesRefused = '' } = {},
): Node {
  const tombstones = { expired: 1000, deletes, bytes: deadGb * GB };
  const namespaces = [
    { name: 'default', keys: 0, bytes: liveGb * GB },
    { name: 'sessions', keys: 0, bytes: 0, tombstones },
  ];
  const disk = { diskBytes: 60 * GB, diskFreeBytes: 40 * GB };
  const repair = { repairOldestAgeMs: repairedMs, repairCycleMs: DAY_MS };
  return {
    name,
    liveness: 'up',
    report: { name, writesRefused, usage: { namespaces }, ...disk, ...repair },
  };
}

function alertsOf(
  nodes: readonly Node[],
  options: Partial<Namespace> = {},
  settings = NEW_CLUSTER_SETTINGS,
): ReturnType<typeof tombstoneAlerts> {
  const sessions = { ...DEFAULT_NAMESPACE, id: 2, name: 'sessions', ...options };
  const namespaces = [DEFAULT_NAMESPACE, sessions];
  return tombstoneAlerts({ settings, namespaces, plan: undefined }, nodes, NOW_MS);
}

it.each([
  { liveGb: 1, deadGb: 10, alerts: 0 },
  { liveGb: 1, deadGb: 11, alerts: 1 },
  { liveGb: 30, deadGb: 30, alerts: 0 },
  { liveGb: 30, deadGb: 31, alerts: 1 },
])('tombstones must exceed both the live data and a tenth of the disk: %o', (row) => {
  expect(alertsOf([node('n1', row)])).toHaveLength(row.alerts);
});

it('one alert stands for all nodes, and names the one with the most and its namespace', () => {
  const alerts = alertsOf([node('n1'), node('n2', { deadGb: 30 }), node('n3', { deadGb: 1 })]);
  expect(alerts).toMatchObject([{ code: 'KV_TOMBSTONES_PILE_UP', node: 'n2' }]);
  expect(alerts[0]?.message).toMatch(/namespace sessions.*1 more node$/);
});

const OFF = { ...NEW_CLUSTER_SETTINGS, chosen: { 'early-purge': 'off' } };
const TURN_ON = 'kv cluster settings --early-purge on';

it.each([
  ['hint window 3h', 'kv cluster settings', alertsOf([node('n1')])],
  ['n2 not up', 'kv node show n2', alertsOf([node('n1'), { name: 'n2', liveness: 'down' }])],
  [
    'n3 full',
    'kv storage show --node n3',
    alertsOf([node('n1'), node('n3', { writesRefused: 'no room' })]),
  ],
  [
    'change feed 30d',
    'kv help namespace alter',
    alertsOf([node('n1')], { changesMs: 30 * DAY_MS }),
  ],
  ['late repair', 'kv repair --node n1', alertsOf([node('n1', { repairedMs: 9 * DAY_MS })])],
  ['grace period 10d', 'kv help namespace alter', alertsOf([node('n1', { deletes: 2000 })])],
  [
    'grace period 2d',
    'kv help namespace alter',
    alertsOf([node('n1')], { mode: 'siblings', graceMs: 2 * DAY_MS }),
  ],
  ['grace period 10d', 'kv help namespace alter', alertsOf([node('n1')], { changesMs: DAY_MS })],
  ['early-purge off', TURN_ON, alertsOf([node('n1')], {}, OFF)],
  ['early-purge off', TURN_ON, alertsOf([node('n1', { deletes: 2000 })], { graceMs: DAY_MS }, OFF)],
  [
    'grace period 10d',
    'kv help namespace alter',
    alertsOf([node('n1')], { mode: 'siblings' }, OFF),
  ],
  ['cancelled restore', 'kv events', alertsOf([node('n1')], { cancelledRestoreMs: NOW_MS - 1 })],
])('the alert names the obstacle %s and its command', (obstacle, hint, [alert]) => {
  expect(alert?.message).toContain(`held back by ${obstacle}:`);
  expect(alert?.hints[0]).toBe(hint);
});
