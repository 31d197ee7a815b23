import { setTimeout as sleep } from 'node:timers/promises';
import { expected, KvError } from '../../core/errors.js';
import type { StatusView } from '../../core/views/status-views.js';
import { CHOOSING_VOTERS, isChoosingVoters } from '../../core/views/voter-state.js';
import { parseAddress } from '../../host/host-port.js';
import { connect } from '../connect.js';
import { loadTls } from '../security/load-login.js';
import { devLogin } from './dev-dir.js';
import type { ClusterProbe } from './supervisor.js';

const REQUEST_TIMEOUT_MS = 2_000;
const PAUSE_MS = 100;

/** Queries the nodes of the local cluster in `dir` over gRPC. */
export const clusterProbe = (dir: string): ClusterProbe => ({
  status: async (endpoints) => {
    const client = clientOf(dir, endpoints);
    try {
      return await client.status();
    } finally {
      client.close();
    }
  },

  until: async (endpoints, accept, { timeoutMs, movingMs, signal, hints }) => {
    const client = clientOf(dir, endpoints);
    const startMs = performance.now();
    let deadlineMs = startMs + timeoutMs;
    let last: StatusView | KvError | undefined;
    try {
      while (performance.now() < deadlineMs && !signal.aborted) {
        last = await client.status().catch(expected);
        if (!(last instanceof KvError)) {
          if (accept(last)) return last;
          if (last.plan !== undefined)
            deadlineMs = Math.min(startMs + movingMs, performance.now() + timeoutMs);
        }
        await sleep(PAUSE_MS);
      }
    } finally {
      client.close();
    }
    throw last instanceof KvError ? last : notAgreed(last, { timeoutMs, hints });
  },
});

function clientOf(dir: string, endpoints: readonly string[]): ReturnType<typeof connect> {
  const addresses = endpoints.flatMap((text) => {
    const address = parseAddress(text);
    return 'wanted' in address ? [] : [address];
  });
  const security = { tls: loadTls(devLogin(dir)) };
  return connect({
    endpoints: addresses,
    dialTimeoutMs: REQUEST_TIMEOUT_MS,
    timeoutMs: REQUEST_TIMEOUT_MS,
    security,
    clusterChoice: 'first',
  });
}

function notAgreed(
  last: StatusView | undefined,
  { timeoutMs, hints }: { readonly timeoutMs: number; readonly hints: readonly string[] },
): KvError {
  const { agreed = 0, asked = 0 } = last?.ring ?? {};
  if (last !== undefined && agreed === asked && isChoosingVoters(last))
    return new KvError('KV_NOT_READY', `${CHOOSING_VOTERS} after ${timeoutMs / 1000} s`, { hints });
  return new KvError(
    'KV_NOT_READY',
    `the nodes did not agree on the ring within ${timeoutMs / 1000} s: ${agreed} of ${asked} agree`,
    { hints },
  );
}
