import type { KvError } from '../../../src/core/errors.js';
import type { Hello } from '../../../src/core/messages.js';
import { BACKDATE_MS } from '../../../src/core/security/certificate-times.js';
import { stageOf, type SecurityStage } from '../../../src/core/security/security-state.js';
import type { StageChanged, TlsReport } from '../../../src/core/security/security-views.js';
import { RedialPacer } from '../../../src/env/redial-pacer.js';
import type {
  LinkOptions,
  NodeCertificate,
  NodeTls,
  ReplaceableLink,
  TlsOwner,
} from '../../../src/env/tls.js';
import type { PeerAddress, PeerHandler, Transport } from '../../../src/env/transport.js';
import { eachTurn } from '../../../src/host/turn.js';
import type { NodeRun } from '../../../src/sim/node-run.js';
import { delegating } from '../../../src/sim/run/handler-tap.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimLink } from '../../../src/sim/sim-link.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import type { Listener } from '../../../src/sim/wire.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

/** A simulated TLS connection goes to a second port, which listens once there is a certificate. */
const TLS_PORT = 8443;

/** An open link. A plain one has no certificate. */
interface OpenLink {
  readonly from: NodeRun;
  readonly certificate: NodeCertificate | undefined;
  readonly link: SimLink;
}

/** A simulated cluster whose network tells plain links from TLS links. */
export class TlsCluster extends ChangingCluster {
  /** The certificate on each machine's disk. */
  readonly installed = new Map<string, NodeCertificate>();
  /** The machines whose nodes start with a guarded listener. */
  readonly guarded = new Set<string>();
  /** The certificate of the connection that carried a hello. */
  readonly presented = new WeakMap<Hello, NodeCertificate | undefined>();
  readonly links = new Set<OpenLink>();
  readonly counts = { plainLinks: 0, failedRequests: 0 };
  readonly #tls = new Map<string, SimTls>();

  static async with(size: number, { seed = 1, certified = false } = {}): Promise<TlsCluster> {
    const cluster = new TlsCluster(new Scheduler(eachTurn), seed);
    cluster.network.options = {
      latencyMs: () => 5 + 10 * cluster.random.nextFloat(),
      loss: () => 0,
    };
    cluster.observer = {
      launched: (run, env) => {
        const tls = new SimTls(cluster, run);
        cluster.#tls.set(run.machine.name, tls);
        return { ...env, tls, transport: tls.transport };
      },
      up: () => undefined,
      failed: () => undefined,
    };
    if (certified) for (let i = 1; i <= size; i++) cluster.install(`n${i}`);
    await cluster.boot(size);
    await cluster.until(
      () => cluster.view('n1').metadata.voters.length === 3 && cluster.isSettled(size),
    );
    return cluster;
  }

  /** Issues new certificates, and makes the running nodes load them. */
  install(...names: string[]): void {
    for (const name of names) {
      const issuedMs = this.machine(name).clock.wallMs() - BACKDATE_MS;
      this.installed.set(name, { name, issuedMs });
      if (this.find(name) !== undefined) this.tlsOf(name).reload();
    }
  }

  async setStage(
    stage: SecurityStage,
    { skipDown = false, dryRun = false } = {},
  ): Promise<StageChanged> {
    return await this.run(
      this.at('n1').node.security.setStage({ stage, skipDown, dryRun }, 30_000),
    );
  }

  tlsOf(name: string): NodeTls {
    const tls = this.#tls.get(name);
    if (tls === undefined) throw new Error(`${name} has never run`);
    return tls;
  }

  open(): OpenLink[] {
    return [...this.links].filter(({ from }) => from.process.alive());
  }

  /** Waits until all nodes are up at the stage, and only the links of that stage remain. */
  async reaches(stage: SecurityStage): Promise<void> {
    const isRight = ({ from, certificate }: OpenLink): boolean =>
      certificate === (stage === 'off' ? undefined : this.installed.get(from.machine.name));
    await this.until(
      () =>
        stageOf(this.view('n1').metadata) === stage &&
        this.open().every(isRight) &&
        this.isSettled(this.processes().length),
    );
  }
}

class SimTls implements NodeTls {
  readonly transport: Transport;
  readonly guarded: readonly string[];
  readonly #cluster: TlsCluster;
  readonly #run: NodeRun;
  readonly #name: string;
  readonly #loaded: NodeCertificate[] = [];
  #owner: TlsOwner | undefined;
  #own: Listener | undefined;

  constructor(cluster: TlsCluster, run: NodeRun) {
    this.#cluster = cluster;
    this.#run = run;
    this.#name = run.machine.name;
    this.guarded = cluster.guarded.has(this.#name) ? [`${this.#name}:7400`] : [];
    this.reload();
    this.transport = {
      start: (inner, hello) => {
        const admit = (remote: Hello): KvError | undefined =>
          this.#owner?.rules.refuse(remote, cluster.presented.get(remote)) ?? inner.admit(remote);
        const { process } = run;
        const handler = { ...delegating(inner), admit };
        this.#own = { process, hello, handler, redials: new RedialPacer(process) };
        this.#listen(false);
        if (this.generation() > 0) this.#listen(true);
      },
      link: (address) => this.link(address, { tls: false }),
      close: () => Promise.resolve(),
    };
  }

  attach(owner: TlsOwner): void {
    this.#owner = owner;
  }

  generation(): number {
    return this.#loaded.length;
  }

  own(): NodeCertificate | undefined {
    return this.#loaded.at(-1);
  }

  reload(): void {
    const found = this.#cluster.installed.get(this.#name);
    if (found === undefined || found === this.#loaded.at(-1)) return;
    if (this.#loaded.push(found) === 1) this.#listen(true);
    this.#owner?.filesRead();
  }

  link(address: PeerAddress, { tls, onTlsRequired }: LinkOptions): ReplaceableLink {
    const { network, links, counts, presented } = this.#cluster;
    const own = this.#own;
    if (own === undefined) throw new Error('the transport has not started');
    const certificate = tls ? this.#loaded.at(-1) : undefined;
    const refused: PeerHandler['refused'] = (at, error, by) => {
      if (error.reason === 'tls-required') onTlsRequired?.();
      else own.handler.refused(at, error, by);
    };
    const dialler = {
      ...own,
      handler: { ...own.handler, refused },
      hello: () => this.#signed(own.hello(), certificate),
    };
    const link = new SimLink(network, dialler, tls ? { ...address, port: TLS_PORT } : address);
    const open = { from: this.#run, certificate, link };
    network.register(link);
    links.add(open);
    if (!tls) counts.plainLinks += 1;
    let pending = 0;
    const counted = <T>(call: Promise<T>): Promise<T> => {
      pending += 1;
      return call.finally(() => (pending -= 1));
    };
    return {
      address,
      state: () => link.state(),
      failure: () => link.failure(),
      remote: () => link.remote(),
      roundTripMs: () => link.roundTripMs(),
      queuedBytes: () => link.queuedBytes(),
      data: (request, ms, done) => {
        pending += 1;
        link.data(request, ms, (reply) => {
          pending -= 1;
          if (reply.kind === 'failed') counts.failedRequests += 1;
          done(reply);
        });
      },
      forward: (call, done) => {
        link.forward(call, done);
      },
      control: (request, ms) => counted(link.control(request, ms)),
      meta: (request, ms) => counted(link.meta(request, ms)),
      repair: (request, ms) => counted(link.repair(request, ms)),
      connect: () => void Promise.allSettled([link.control({ kind: 'probe' }, 1_000)]),
      isBusy: () => pending > 0,
      isTrusted: () => {
        const remote = link.remote();
        return (tls && remote === undefined) || this.#allows(remote && presented.get(remote));
      },
      close: () => {
        links.delete(open);
        link.close();
      },
    };
  }

  closeUntrusted(): void {
    for (const { certificate, link } of this.#inbound())
      if (!this.#allows(certificate)) link.broken('the connection was reset');
  }

  report(): TlsReport {
    const plain = this.#inbound().filter(({ certificate }) => certificate === undefined);
    return {
      ...{ directory: 'tls', authorities: [], loadError: '', exposed: [] },
      ...{ clientConnections: 0, anonymousConnections: 0, anonymousClients: [], routers: [] },
      isGuarded: this.guarded.length > 0,
      plainPeers: plain.map(({ from }) => from.machine.name),
    };
  }

  #allows(certificate: NodeCertificate | undefined): boolean {
    return this.#owner?.rules.allows(certificate) ?? true;
  }

  #inbound(): OpenLink[] {
    return this.#cluster
      .open()
      .filter(({ link }) => link.address.host === this.#name && link.state() === 'ready');
  }

  #listen(tls: boolean): void {
    if (this.#own === undefined) return;
    const { process, handler, hello } = this.#own;
    const address = tls ? { host: this.#name, port: TLS_PORT } : peerAddressOf(this.#name);
    this.#cluster.network
      .transportOf(process, address)
      .start(handler, () => this.#signed(hello(), tls ? this.#loaded.at(-1) : undefined));
  }

  #signed(hello: Hello, certificate: NodeCertificate | undefined): Hello {
    this.#cluster.presented.set(hello, certificate);
    return hello;
  }
}
