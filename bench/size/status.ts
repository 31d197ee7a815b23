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

/** Measures a status after the first, which also walks the ring and builds the peers' replies. */
async function measure(operation: string, shape: ClusterShape): Promise<SizeRow> {
  const { clock } = systemEnv();
  let skippedMs = 0;
  const monotonicMs = (): number => clock.monotonicMs() + skippedMs;
  const { admin, traffic } = new StatusCluster(shape, {
    monotonicMs,
    wallMs: () => clock.wallMs(),
    after: (ms, run) => clock.after(ms, run),
  });
  await admin.status();
  const { requests, bytes } = traffic;
  // The reports must be too old to be shared.
  skippedMs = 60_000;
  const before = process.cpuUsage();
  const status = StatusResponse.encode(await admin.status()).finish();
  const { user, system } = process.cpuUsage(before);
  const tick = WatchTick.encode(tickToMessage(await admin.tick(0))).finish();
  return {
    operation,
    size: `${shape.members.toLocaleString('en')} members`,
    costs: {
      'message bytes': status.length,
      'tick bytes': tick.length,
      'peer requests': requests,
      'peer bytes': bytes,
      'CPU ms': (user + system) / 1000,
    },
  };
}
