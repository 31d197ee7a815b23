import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { defaultLevelOf } from '../../../src/core/mode-rules.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { Caller } from '../../../src/core/security/caller.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { NodeLogins } from '../../../src/node/login/node-logins.js';
import { DATA_COMMANDS } from '../../../src/redis/data/command-table.js';
import { DataCommands } from '../../../src/redis/data/data-commands.js';
import type { DataSession } from '../../../src/redis/data/data-session.js';
import type { PrepareScript } from '../../../src/redis/data/prepared-script.js';
import type { Reply } from '../../../src/redis/reply.js';
import { MetricsRecorder } from '../../../src/sim/recorders.js';
import { assert } from '../../../src/stdx/assert.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';

/** Words separated by spaces, or the arguments. Each character is one byte. */
export type Line = string | readonly string[];

export interface StageOptions {
  readonly node?: string;
  readonly isUnordered?: boolean;
  /** Lets the listener read its node's replica. By default it cannot, like that of a router. */
  readonly guesses?: boolean;
  readonly prepareScript?: PrepareScript;
}

const TIMEOUT_MS = 2_500;

/** Creates a namespace, and waits until all nodes know it. */
export async function addNamespace(
  cluster: BootedCluster,
  { name, mode = 'serial', defaultTtlMs }: Partial<NamespaceSpec> & { readonly name: string },
): Promise<void> {
  const defaultLevel = defaultLevelOf(mode);
  const namespace = { name, mode, replication: undefined, defaultTtlMs, defaultLevel };
  const { metadata } = cluster.at('n1').node;
  await cluster.run(metadata.change(() => ({ kind: 'create-namespace', namespace }), 5_000));
  await cluster.scheduler.advance(50);
}

/** The commands on keys of one listener, on a simulated node. It records what they ask of the engine. */
export class DataStage {
  readonly metrics = new MetricsRecorder();
  readonly requests: ClientRequest[] = [];
  /** Stands between the listener and the engine. It may delay a request, or lose its result. */
  route = (_request: ClientRequest, send: () => Promise<ClientResult | KvError>) => send();
  /** Takes the role `writer` away. */
  isReader = false;
  readonly cluster: BootedCluster;
  readonly access: CallerAccess;
  readonly #data: DataCommands;

  constructor(cluster: BootedCluster, options: StageOptions = {}) {
    const { node: name = 'n1', isUnordered = false, prepareScript } = options;
    const { node, process: clock } = cluster.at(name);
    const parts = { clock, random: cluster.random, timeoutMs: TIMEOUT_MS };
    const metadata = () => node.metadata.current()?.metadata;
    const real = new NodeLogins({ node, ...parts }).open(
      new Caller({ kind: 'none', tls: false }, 'client:1', metadata),
    );
    this.cluster = cluster;
    this.#data = new DataCommands({ metrics: this.metrics, isUnordered, prepareScript, ...parts });
    this.access = {
      user: real.user,
      identity: real.identity,
      ended: real.ended,
      execute: (request, remainingMs, done) => {
        this.requests.push(request);
        const send = () =>
          new Promise<ClientResult | KvError>((resolve) =>
            real.execute(request, remainingMs, resolve),
          );
        void this.route(request, send).then(done);
      },
      ...(options.guesses === true && {
        guess: async (namespace, key) => await real.guess?.(namespace, key),
      }),
      scan: (request, remainingMs) => real.scan(request, remainingMs),
      lease: (request, remainingMs) => real.lease(request, remainingMs),
      refusal: (action) =>
        this.isReader && action === 'write'
          ? new KvError('KV_FORBIDDEN', 'missing role: writer')
          : undefined,
      mayRead: (namespace) => real.mayRead(namespace),
      idOf: (namespace) => real.idOf(namespace),
      modeOf: (namespace) => real.modeOf(namespace),
      openNamespace: (namespace, how) => real.openNamespace(namespace, how),
      close: () => real.close(),
    };
  }

  connect(namespace = 'redis'): StageClient {
    return new StageClient(this, this.#data.openSession(), namespace);
  }

  /** Returns the kinds of the requests since the last call. */
  takeKinds(): string[] {
    return this.requests.splice(0).map(({ kind }) => kind);
  }
}

/** One connection. It keeps no barriers, so a test awaits WATCH by itself. */
export class StageClient {
  readonly session: DataSession;
  namespace: string;
  readonly #stage: DataStage;

  constructor(stage: DataStage, session: DataSession, namespace: string) {
    this.#stage = stage;
    this.session = session;
    this.namespace = namespace;
  }

  /** Starts commands together, without advancing time. */
  start(...lines: readonly Line[]): Promise<unknown[]> {
    const { session, namespace } = this;
    const replies = lines.map((line) => {
      const words = typeof line === 'string' ? line.split(' ') : line;
      const spec = DATA_COMMANDS.get(words[0]!.toLowerCase());
      assert(spec !== undefined, `${words[0]!} is a command`);
      const args = words.map((word) => Buffer.from(word, 'latin1'));
      const call = { spec, args, access: this.#stage.access, namespace };
      return new Promise<Reply>((resolve) => session.run(call, resolve)).then(plain);
    });
    return Promise.all(replies);
  }

  pipeline(...lines: readonly Line[]): Promise<unknown[]> {
    return this.#stage.cluster.run(this.start(...lines));
  }

  async call(line: Line): Promise<unknown> {
    return (await this.pipeline(line))[0];
  }

  /** Returns the reply of EXEC. */
  async transaction(...lines: readonly Line[]): Promise<unknown> {
    return (await this.pipeline('MULTI', ...lines, 'EXEC')).at(-1);
  }
}

/** Turns a reply into a plain value. An error is its text after a `-`. */
export function plain(reply: Reply): unknown {
  if (typeof reply === 'bigint') return Number.isSafeInteger(Number(reply)) ? Number(reply) : reply;
  if (reply === null || typeof reply === 'number') return reply;
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (!('kind' in reply)) return reply.map(plain);
  if ('items' in reply) return reply.items.map(plain);
  if (!('text' in reply)) return null;
  return reply.kind === 'error' ? `-${reply.text}` : reply.text;
}
