import { performance } from 'node:perf_hooks';
import { systemEnv } from '../../src/client/grpc/system-env.js';
import { StatusResponse, WatchTick } from '../../src/generated/kv/v1/admin.js';
import { tickToMessage } from '../../src/rpc/wire/gossip-message.js';
import type { SizeRow } from './size-row.js';
import { deadRack, StatusCluster, type ClusterShape } from './status-cluster.js';

/** Measures the status and a dashboard tick. Scale 10 is 300 machines, with one and four nodes each. */
export async function measureStatus(scale: number): Promise<SizeRow[]> {
  const hosts = Math.round(30 * scale);
  const rows: SizeRow[] = [];
  for (const nodesPerHost of [1, 4]) {
    const shape = { members: hosts * nodesPerHost, nodesPerHost };
    rows.push(await measure('status', shape));
    rows.push(await measure('status with a dead rack', { ...shape, sees: deadRack(nodesPerHost) }));
  }
  return rows;
}

/** The time is that of a first status, and includes the peers' work of building their reports. */
async function measure(operation: string, shape: ClusterShape): Promise<SizeRow> {
  const { admin, traffic } = new StatusCluster(shape, systemEnv().clock);
  const startedMs = performance.now();
  const status = StatusResponse.encode(await admin.status()).finish();
  const ms = performance.now() - startedMs;
  const { requests, bytes } = traffic;
  const tick = WatchTick.encode(tickToMessage(await admin.tick(0))).finish();
  return {
    operation,
    size: `${shape.members.toLocaleString('en')} members`,
    costs: {
      'message bytes': status.length,
      'tick bytes': tick.length,
      'peer requests': requests,
      'peer bytes': bytes,
      ms,
    },
  };
}
