import { KvClient } from '../../client/client.js';
import { GrpcClientTransport } from '../../client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../client/grpc/system-env.js';
import { parseEndpoints } from '../../client/input/parse-endpoints.js';
import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import type { TrafficSwitch } from '../../tui/source.js';
import { openLoop } from '../bench/loops.js';
import { Tally } from '../bench/tally.js';
import { loadTls } from '../security/load-login.js';
import { devLogin } from './dev-dir.js';
import type { DevState } from '../../host/dev-state.js';

/** Every run reuses it, and its values expire, so nothing piles up even after a crash. */
const NAMESPACE = {
  name: 'kv-dev-load',
  mode: 'lww',
  replication: undefined,
  defaultTtlMs: 10 * 60_000,
  defaultLevel: 'quorum',
} as const;
const PER_SECOND = 100;
const OPERATIONS_PER_WRITE = 5;
const KEYS = 1_000;
const VALUE = 'sample '.repeat(150);

/** Light traffic for a local cluster. It continues through failures, and counts them. */
export class DevTraffic implements TrafficSwitch {
  readonly #clock: Clock;
  readonly #connect: () => KvClient;
  #stopped: AbortController | undefined;
  #tally = new Tally();

  constructor(clock: Clock, connect: () => KvClient) {
    this.#clock = clock;
    this.#connect = connect;
  }

  get isOn(): boolean {
    return this.#stopped?.signal.aborted === false;
  }

  async start(): Promise<string> {
    const client = this.#connect();
    const { signal } = (this.#stopped = new AbortController());
    const tally = (this.#tally = new Tally());
    signal.addEventListener('abort', () => void client.close());
    try {
      await ensureNamespace(client);
    } catch (error) {
      if (signal.aborted) return 'traffic stopped';
      this.stop();
      throw error;
    }
    const options = { namespace: NAMESPACE.name };
    const loop = { clock: this.#clock, perSecond: PER_SECOND, durationMs: Infinity, signal };
    void openLoop({ tally: () => tally, ...loop }, (n) => {
      const writes = Math.floor(n / OPERATIONS_PER_WRITE);
      if (n % OPERATIONS_PER_WRITE === 0) return client.put(`key:${writes % KEYS}`, VALUE, options);
      return client.get(`key:${(n * 7_919) % Math.min(writes + 1, KEYS)}`, options);
    });
    return `sending ${PER_SECOND} operations a second to namespace ${NAMESPACE.name}`;
  }

  stop(): string {
    this.#stopped?.abort();
    const { succeeded, failed, failures } = this.#tally;
    const codes = failed === 0 ? '' : ` (${[...failures.keys()].join(', ')})`;
    return `traffic stopped: ${succeeded} succeeded, ${failed} failed${codes}`;
  }
}

export function localTraffic({ dir, nodes }: DevState): DevTraffic {
  const env = systemEnv();
  const endpoints = nodes.flatMap(({ listen }) => parseEndpoints(listen));
  return new DevTraffic(env.clock, () => {
    const transport = new GrpcClientTransport(env, { tls: loadTls(devLogin(dir)) });
    return new KvClient({ ...env, endpoints, transport });
  });
}

async function ensureNamespace(client: KvClient): Promise<void> {
  const found = (await client.namespaces()).namespaces.find(({ name }) => name === NAMESPACE.name);
  const change = { action: 'create', namespace: NAMESPACE } as const;
  if (found === undefined) await client.askAny((node, ms) => node.changeNamespace(change, ms));
  else if (found.mode !== NAMESPACE.mode || found.defaultTtlMs !== NAMESPACE.defaultTtlMs)
    throw new KvError(
      'KV_NAMESPACE_EXISTS',
      `namespace ${found.name} has other settings; drop it if it is unused`,
    );
}
