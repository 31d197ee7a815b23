import { KvClient, type ClientOptions } from '../../../src/client/client.js';
import type { ClientConnection, ClientTransport, Endpoint } from '../../../src/client/transport.js';
import { KvError } from '../../../src/core/errors.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../../src/core/operations.js';
import type { Version } from '../../../src/core/version/version.js';
import type { DescribeView } from '../../../src/core/views/describe-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import { nodeAdminCalls } from '../../../src/node/node-admin-calls.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { PROCESS_CALLS } from '../../../src/sim/sim-connection.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
import { DESCRIBE } from '../../support/views/every-field.js';

/** A request and the node that received it. */
export interface ReceivedRequest {
  readonly node: string;
  readonly request: ClientRequest;
}

/** Returns a node's response to a request, or undefined to never respond. */
export type Script = (
  request: ReceivedRequest,
  number: number,
) => ClientResult | KvError | undefined;

const RESPONSE_MS = 1;

export interface ScriptedOptions extends Partial<
  Pick<ClientOptions, 'endpoints' | 'routing' | 'dc' | 'rack' | 'onWarning' | 'hedge'>
> {
  /** Returns a node's description of its cluster, or undefined if the node is unreachable. */
  readonly describe?: (node: string) => DescribeView | undefined;
  /** The state of the connection to a node. Defaults to `ready`. */
  readonly state?: (node: string) => ReturnType<ClientConnection['state']>;
  /**
   * If set, requests are served one at a time and each takes this long. Otherwise responses take 1
   * ms, as errors always do.
   */
  readonly serveMs?: number;
  /** Overrides the time that a response takes. */
  readonly responseMs?: (request: ReceivedRequest) => number | undefined;
  /** When a node last sent part of a response. */
  readonly lastFrameMs?: () => number;
  readonly warmth?: (node: string) => number;
  /** If set, the requests sent to a node at one moment count as one message. */
  readonly gathers?: boolean;
}

/** A client of scripted nodes (n1 and n2 by default) that runs in virtual time. */
export class ScriptedNodes {
  readonly scheduler = new Scheduler(eachTurn);
  readonly process = new SimProcess('c1', this.scheduler);
  readonly requests: ReceivedRequest[] = [];
  readonly transport: ClientTransport;
  readonly client: KvClient;
  /** The nodes that were asked to describe their cluster. */
  readonly described: string[] = [];
  readonly #script: Script;
  readonly #serveMs: number | undefined;
  readonly #state: NonNullable<ScriptedOptions['state']>;
  readonly #gathered: Map<string, number> | undefined;
  readonly #timing: { [Name in 'responseMs' | 'lastFrameMs' | 'warmth']: ScriptedOptions[Name] };
  #servedMs = 0;

  constructor(
    script: Script,
    {
      describe,
      serveMs,
      state,
      gathers,
      responseMs,
      lastFrameMs,
      warmth,
      ...options
    }: ScriptedOptions = {},
  ) {
    this.#script = script;
    this.#serveMs = serveMs;
    this.#timing = { responseMs, lastFrameMs, warmth };
    if (gathers === true) this.#gathered = new Map();
    this.#state = state ?? ((): 'ready' => 'ready');
    this.transport = this.#transport(describe ?? ((): undefined => undefined));
    this.client = new KvClient({
      endpoints: ['n1', 'n2'].map((host) => ({ host, port: 1 })),
      transport: this.transport,
      clock: this.process,
      random: new SeededRandom(1),
      routing: 'any',
      clusterChoice: 'first',
      ...options,
    });
  }

  /** The versions of the writes sent, in order. */
  stamps(): readonly Version[] {
    return this.requests.map(({ request }) => versionOf(request));
  }

  /** Advances virtual time until the operation ends, and returns its result or error. */
  async end<T>(operation: Promise<T>): Promise<T | KvError> {
    const caught = operation.catch((error: unknown): KvError => {
      if (error instanceof KvError) return error;
      throw error;
    });
    return await this.scheduler.settle(caught, 60_000);
  }

  #transport(describe: (node: string) => DescribeView | undefined): ClientTransport {
    const silent = (): Promise<never> => Promise.reject(new KvError('KV_UNREACHABLE', 'scripted'));
    return {
      connect: (endpoint): ClientConnection => ({
        ...PROCESS_CALLS,
        ...nodeAdminCalls(silent, this.process),
        endpoint,
        state: () => this.#state(endpoint.host),
        gathered: () => this.#gathered?.get(`${endpoint.host} ${this.scheduler.nowMs()}`) ?? 0,
        heardMs: () => this.#timing.lastFrameMs?.() ?? -Infinity,
        warmth: () => this.#timing.warmth?.(endpoint.host) ?? 1,
        close: () => undefined,
        operate: (request, remainingMs, done) => {
          this.#operate(endpoint, { request, remainingMs, done });
        },
        describe: async () => {
          this.described.push(endpoint.host);
          await new Promise<void>((resolve) => this.process.after(RESPONSE_MS, resolve));
          return describe(endpoint.host) ?? (await silent());
        },
      }),
    };
  }

  #operate(
    { host }: Endpoint,
    call: {
      readonly request: ClientRequest;
      readonly remainingMs: number;
      readonly done: (result: ClientResult | KvError) => void;
    },
  ): void {
    const request = { node: host, request: call.request };
    const response = this.#script(request, this.requests.length);
    this.requests.push(request);
    const message = `${host} ${this.scheduler.nowMs()}`;
    this.#gathered?.set(message, (this.#gathered.get(message) ?? 0) + 1);
    const responseMs =
      this.#timing.responseMs?.(request) ??
      (response instanceof KvError ? RESPONSE_MS : this.#responseMs());
    if (response !== undefined && responseMs <= call.remainingMs)
      this.process.after(responseMs, () => call.done(response));
    else this.process.after(call.remainingMs, () => call.done(silence()));
  }

  #responseMs(): number {
    if (this.#serveMs === undefined) return RESPONSE_MS;
    const nowMs = this.scheduler.nowMs();
    this.#servedMs = Math.max(nowMs, this.#servedMs) + this.#serveMs;
    return this.#servedMs - nowMs;
  }
}

/** A ring in which every node has every key. A node's data centre is the first letter of its name. */
export function viewOf(nodeId: string, names: readonly string[]): DescribeView {
  const nodes = names.map((name, i) => ({
    ...DESCRIBE.nodes[0]!,
    nodeId: name,
    name,
    host: name,
    dc: name[0]!,
    addressHost: name,
    clientPort: 1,
    tokens: [4096 * (i + 1)],
  }));
  const copies = Object.fromEntries(
    nodes.map(({ dc }) => [dc, nodes.filter((node) => node.dc === dc).length]),
  );
  const namespaces = [
    { name: 'default', copies },
    { name: 'serial', copies, mode: 'serial' },
    { name: 'siblings', copies, mode: 'siblings' },
  ];
  return { ...DESCRIBE, nodeId, nodes, namespaces };
}

/** The connection's error for a write that got no response. */
function silence(): KvError {
  return new KvError('KV_WRITE_TIMEOUT', 'the node did not respond', { outcome: 'unknown' });
}

/** A coordinator's response when its replicas hold a newer version. */
export function supersededBy(
  version: Version,
  outcome: 'unknown' | 'not_applied' = 'not_applied',
): KvError {
  return new KvError('KV_SUPERSEDED', 'superseded: quorum needs 2 of 3 replicas', {
    outcome,
    supersededBy: version,
  });
}

/** A coordinator's response to a successful write. */
export function acknowledged({ node, request }: ReceivedRequest): ClientResult {
  return {
    kind: 'written',
    version: versionOf(request),
    acks: ['n1', 'n2'],
    coordinator: node,
    tookMs: 1,
    warnings: [],
    trace: request.trace ? TRACE : undefined,
  };
}

const TRACE = {
  operation: 'put',
  coordinator: 'n1',
  coordinatorIsReplica: true,
  level: 'quorum',
  needed: 2,
  replicas: 3,
  tookMs: 1,
  outcome: 'ok',
  readRepair: 'none',
  steps: [{ node: 'n1', what: 'write', startMs: 0, tookMs: 1, note: 'ok' }],
} as const;

export function versionOf(request: ClientRequest): Version {
  assert(isWrite(request), 'only writes have a version');
  assert(request.version !== undefined, 'the client stamps every write');
  return request.version;
}

/** Responds like a store backed by `values`, which is indexed by key text. */
export function responseAsStore(
  values: Map<string, Uint8Array>,
): (request: ReceivedRequest) => ClientResult {
  return (received) => {
    const { request } = received;
    const key = utf8Decode(request.key);
    if (request.kind === 'put') values.set(key, request.value);
    if (request.kind === 'delete') values.delete(key);
    if (request.kind === 'put' || request.kind === 'delete') return acknowledged(received);
    const value = values.get(key);
    const facts = { version: undefined, expiresAtMs: undefined, tookMs: 1, trace: undefined };
    return { kind: 'read', found: value !== undefined, value, coordinator: 'n1', ...facts };
  };
}
