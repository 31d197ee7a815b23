import { expect, it } from 'vitest';
import { WORKERS_MAX } from '../../../src/core/backup/restore-state.js';
import { FEED_LIMITS } from '../../../src/core/feed/feed-limits.js';
import { LIMITS } from '../../../src/core/limits.js';
import { SCAN_LIMITS } from '../../../src/core/scan/scan-limits.js';
import { DEFAULT_SETTINGS, SETTINGS } from '../../../src/core/settings.js';
import { TRANSACTION_KEYS_MAX } from '../../../src/core/transaction.js';
import { DATA_LIMITS } from '../../../src/redis/data/data-limits.js';
import { LISTENER_LIMITS } from '../../../src/redis/listener-limits.js';
import { SCRIPT_LIMITS } from '../../../src/redis/scripts/script-limits.js';
import { ROUTER_LIMITS } from '../../../src/router/router-limits.js';
import { textOf } from '../../support/docs/pages.js';

const MIB = 2 ** 20;
const HOUR_MS = 3_600_000;

/** The start of a row, and the numbers that it must give, in its own units. */
const ROWS: Readonly<Record<string, readonly number[]>> = {
  'A key': [LIMITS.keyBytes],
  'A value': [DEFAULT_SETTINGS.valueBytesMax / MIB, SETTINGS['value-limit'].max / MIB],
  'The siblings': [LIMITS.siblings, LIMITS.valueBytesHard / MIB],
  'The size of a transaction': [TRANSACTION_KEYS_MAX],
  'The name': [LIMITS.nodeNameLength],
  Namespaces: [LIMITS.namespaces],
  Replicas: [LIMITS.replicationMax],
  'Vnodes of a node': [LIMITS.vnodesMin, LIMITS.vnodesMax],
  'Vnodes of the whole ring': [LIMITS.ringTokens],
  'Restore workers': [WORKERS_MAX],
  'The error': [DEFAULT_SETTINGS.clockSkewWarnMs, DEFAULT_SETTINGS.clockSkewMaxMs / 1_000],
  'How long a node keeps a hint': [DEFAULT_SETTINGS.hintWindowMs / HOUR_MS],
  'How long a tombstone': [DEFAULT_SETTINGS.graceMs / (24 * HOUR_MS)],
  'How long a change feed': [FEED_LIMITS.retentionMs.max / (24 * HOUR_MS)],
  'Clients of a node': [LIMITS.clientsMin, LIMITS.clientsMax],
  'Operations that wait': [LIMITS.clientQueuedOperations],
  'A gRPC request': [LIMITS.grpcReceiveBytes / MIB, LIMITS.requestFields],
  'Calls on one': [LIMITS.connectionCalls],
  'A page': [SCAN_LIMITS.pageEntries, SCAN_LIMITS.pageBytes / MIB],
  Streams: [SCAN_LIMITS.streams, FEED_LIMITS.streams, LIMITS.watchStreams],
  'Workers of a router': [ROUTER_LIMITS.sessions, ROUTER_LIMITS.queueBytes / MIB],
  'A hash': [DATA_LIMITS.hashBytes / MIB],
  Databases: [LISTENER_LIMITS.databases],
  'A transaction': [DATA_LIMITS.keys, DATA_LIMITS.transactionBytes / MIB],
  'A script': [SCRIPT_LIMITS.runMs / 1_000, SCRIPT_LIMITS.memoryBytes / MIB],
  'A command': [LISTENER_LIMITS.frameBytes / MIB, LISTENER_LIMITS.argumentBytes / MIB],
  'A reply': [DATA_LIMITS.replyBytes / MIB, SCRIPT_LIMITS.replyBytes / MIB],
  'Connections of a listener': [LISTENER_LIMITS.connections],
};

const lines = textOf('docs/reference/limits.md')
  .replace(/\[|\]\([^)]*\)|,/g, '')
  .split('\n');

it.each(Object.entries(ROWS))('the page of limits agrees with the code on "%s"', (row, numbers) => {
  const line = lines.find((one) => one.startsWith(`| ${row} `));
  expect(line?.match(/\d+/g)?.map(Number)).toEqual(expect.arrayContaining([...numbers]));
});
