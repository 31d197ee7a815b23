import type { Validity } from '../../../core/security/certificate-times.js';
import { mergeClients, mergeRouters } from '../../../core/security/security-summary.js';
import type { TlsReport } from '../../../core/security/security-views.js';
import type { EventSink } from '../../../core/views/event-views.js';
import type { NodeEnv } from '../../../env/env.js';
import { TaskGroup } from '../../../env/task-group.js';
import type { LinkOptions, NodeTls, ReplaceableLink, TlsOwner } from '../../../env/tls.js';
import type { PeerAddress } from '../../../env/transport.js';
import { isLoopback, type HostPort } from '../../../host/host-port.js';
import type { NodeFiles } from '../../../server/tls/node-certificates.js';
import type { TlsFiles, TlsSource } from '../../../server/tls/tls-acceptor.js';
import {
  RELOAD_MS,
  reportExpiries,
  TlsDirectory,
  type TlsDirectoryParts,
} from '../../../server/tls/tls-directory.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';
import { Refusals } from '../../../server/tls/tls-refusals.js';
import { formatAddress } from '../../../stdx/address.js';
import { assert } from '../../../stdx/assert.js';
import { routersOn } from './connected-routers.js';
import { PeerGate } from './peer-gate.js';

/** Where a node's certificates are, and whose they must be. */
export interface TlsSettings
  extends Pick<TlsDirectoryParts, 'path' | 'isExplicit'>, Pick<NodeTls, 'guarded'> {
  /** The node's name. */
  readonly name: string;
  /** The name given for a new cluster, if any. */
  readonly cluster: string | undefined;
}

interface Port {
  connections(): readonly Inbound[];
}

/** A node's listeners and the addresses that they are bound to. */
export interface Ports {
  /** Includes the connections of Redis clients. */
  readonly client: Port;
  readonly peers: Port & Pick<NodeTls, 'link'>;
  readonly http: Port;
  /** The client, peer and Redis addresses. The HTTP port gives no access to the data. */
  readonly bound: readonly HostPort[];
}

type SecurityEnv = Pick<NodeEnv, 'clock' | 'log' | 'metrics' | 'audit'>;

/** Bounds the size of a report. */
const MAX_LISTED = 32;

/** TLS on a node's ports: its files, their reload, and the connections that rely on them. */
export class PortSecurity implements NodeTls {
  readonly directory: TlsDirectory;
  readonly refusals: Refusals;
  readonly gate: PeerGate;
  readonly guarded: readonly string[];
  readonly #env: SecurityEnv;
  #owner: TlsOwner | undefined;
  #ports: Ports | undefined;
  readonly #tasks: TaskGroup;

  /** @throws KvError KV_CONFIG_INVALID if the files are unusable */
  constructor(settings: TlsSettings, env: SecurityEnv) {
    const events: EventSink = {
      emit: (event) => {
        if (this.#owner === undefined) env.log.warn(event.message);
        else this.#owner.emit(event);
      },
    };
    const cluster = (): string | undefined => this.#owner?.rules.cluster() ?? settings.cluster;
    const owner = { kind: 'node', name: settings.name } as const;
    const directory = new TlsDirectory({ ...settings, owner, cluster, events, clock: env.clock });
    this.#env = env;
    this.#tasks = new TaskGroup(env.clock);
    this.directory = directory;
    this.guarded = settings.guarded;
    this.refusals = new Refusals(env, events);
    this.gate = new PeerGate({
      directory,
      refusals: this.refusals,
      rules: () => this.#owner?.rules,
    });
    reportExpiries(env.metrics, directory);
  }

  /** Returns what a listener needs to accept TLS. */
  listener(name: Parameters<Refusals['add']>[0]): {
    readonly tls: TlsSource;
    readonly handshakeFailed: (host: string, why: string) => void;
  } {
    const isForClients = name === 'client' || name === 'redis';
    return {
      tls: isForClients ? { current: () => this.#filesForClient() } : this.directory,
      handshakeFailed: (host, why) => this.refusals.add(name, host, why),
    };
  }

  /** Watches the files and the connections of these ports until `stop`. */
  start(ports: Ports): void {
    this.#ports = ports;
    this.#tasks.every(RELOAD_MS, () => {
      // Lapsed connections close even while the files cannot be read.
      this.#owner?.filesRead();
      this.directory.whenReadable(() => this.reload());
    });
  }

  stop(): void {
    this.#tasks.abort();
  }

  attach(owner: TlsOwner): void {
    this.#owner = owner;
    this.directory.verify();
  }

  generation(): number {
    return this.directory.generation();
  }

  own(): ReturnType<NodeTls['own']> {
    const own = this.directory.current()?.own;
    return own && { fault: this.directory.fault(), ...own };
  }

  reload(): void {
    this.directory.reload();
    this.#owner?.filesRead();
  }

  link(address: PeerAddress, options: LinkOptions): ReplaceableLink {
    assert(!options.tls || this.generation() > 0, 'a TLS link has a certificate');
    return this.#requirePorts().peers.link(address, options);
  }

  closeUntrusted(): void {
    const { client, peers, http } = this.#requirePorts();
    for (const inbound of peers.connections())
      if (!this.gate.trusts(inbound.certificate)) inbound.end();
    for (const inbound of [...client.connections(), ...http.connections()])
      if (inbound.certificate && this.directory.hasLapsed(inbound.certificate)) inbound.end();
  }

  report(): TlsReport {
    const { client, peers, http, bound } = this.#requirePorts();
    const files = this.directory.current();
    const clients = client.connections();
    const all = [...clients, ...peers.connections(), ...http.connections()];
    const anonymous = clients.filter(({ auth }) => auth === 'none');
    const routed = routersOn(clients, this.#env.clock.monotonicMs());
    const hosts = mergeClients([
      ...anonymous.map(({ host, tls }) => ({ host, tls, connections: 1 })),
      ...routed.anonymousClients,
    ]);
    return {
      directory: this.directory.path,
      certificate: files && { authority: files.own.authority, ...firstToExpire(files) },
      authorities: (files?.authorities ?? []).slice(0, MAX_LISTED).map((one) => ({
        ...one,
        connections: all.filter((each) => each.certificate?.authority === one.fingerprint).length,
      })),
      loadError: this.directory.loadError(),
      exposed: bound.filter(({ host }) => !isLoopback(host)).map(formatAddress),
      isGuarded: this.guarded.length > 0,
      clientConnections: clients.length,
      anonymousConnections: hosts.reduce((sum, { connections }) => sum + connections, 0),
      anonymousClients: hosts.slice(0, MAX_LISTED),
      plainPeers: this.gate.plainPeers(peers.connections()).slice(0, MAX_LISTED),
      routers: mergeRouters(routed.routers).slice(0, MAX_LISTED),
    };
  }

  /**
   * Returns the TLS files for a client's handshake. A node without a certificate reloads them
   * first, so that an operator who has just installed one need not wait for the next reload.
   */
  #filesForClient(): TlsFiles | undefined {
    if (this.generation() === 0 && this.directory.loadError() === '') this.directory.reload();
    return this.directory.current();
  }

  #requirePorts(): Ports {
    assert(this.#ports !== undefined, 'the ports open before the node starts');
    return this.#ports;
  }
}

/**
 * Returns the earliest expiry among the certificate and its intermediate authorities, because each
 * of them ends its validity. The root is reported separately.
 */
function firstToExpire({ validities }: NodeFiles): Validity {
  return validities
    .slice(0, Math.max(1, validities.length - 1))
    .reduce((first, one) => (one.expiresAtMs < first.expiresAtMs ? one : first));
}
