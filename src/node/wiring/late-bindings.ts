import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../../core/settings.js';
import type { ClientLoadMonitor } from '../../pacing/client-load-monitor.js';
import { assert } from '../../stdx/assert.js';
import type { BackupService } from '../backup/backup-service.js';
import type { HintService } from '../hints/hint-service.js';
import type { PeerAdmission } from '../identity/peer-admission.js';
import type { Membership } from '../membership/membership.js';
import type { LogService } from '../metadata/metadata-service.js';
import type { UnknownPeers } from '../metadata/unknown-peers.js';
import type { GroupRepairs } from '../repair/group-repair.js';
import type { RepairCycle } from '../repair/repair-cycle.js';
import type { SerialCoordinator } from '../serial/serial-coordinator.js';
import type { SerialReplica } from '../serial/serial-replica.js';
import type { ReportParts } from '../views/node-report.js';
import type { Introduction } from './introduction.js';

/**
 * The services that are called by others built before them. The comment on each names those earlier
 * callers, and why the service cannot be built first.
 */
interface LateServices {
  readonly cluster: {
    /** The store, the clocks and the transport read its metadata. Gossip tells it of new epochs. */
    readonly metadata: LogService;
    /** The clocks ask it for the time of the peers. */
    readonly membership: Membership;
    /** Gossip has it check the boots of peers, and it is built on the metadata log. */
    readonly admission: PeerAdmission;
    /** The metadata log asks it for a peer with a later epoch, and it pulls through that log. */
    readonly unknownPeers: UnknownPeers;
    /** The hello says whether the introduction is over, and the introduction sends hellos. */
    readonly introduction: Introduction;
  };
  readonly data: {
    /** The coordinator gives it missed writes, which it delivers through the coordinator's routes. */
    readonly hints: HintService;
    /** The coordinator and the replica pass serial requests on, which use the coordinator's routes. */
    readonly serial: { readonly coordinator: SerialCoordinator; readonly replica: SerialReplica };
  };
  /** All background work yields to the load that it measures on the replica. */
  readonly loadMonitor: ClientLoadMonitor;
  readonly repair: {
    /** The replica side of repair passes on requests for a repair, which uses that replica. */
    readonly cycle: RepairCycle;
    /** A restore sends runs to its partners, and repair is built on the data services. */
    readonly repairs: GroupRepairs;
  };
  /** The node's report includes the plan's progress, and plans read the reports. */
  readonly topology: { readonly report: ReportParts['plan'] };
  /** The handler of forwarded calls gives it the steps of a backup, which it forwards itself. */
  readonly backups: BackupService | undefined;
}

/**
 * Breaks the cycles between services. Every other service exists before those that use it, so the
 * wiring can be read from top to bottom.
 */
export class LateBindings {
  #services: LateServices | undefined;

  bind(services: LateServices): void {
    this.#services = services;
  }

  /** For callers that run only once the node has started. */
  get services(): LateServices {
    assert(this.#services !== undefined, 'a service calls a later one only after the wiring');
    return this.#services;
  }

  /** For the store and the clocks, which already run while the node opens. */
  get ifWired(): LateServices | undefined {
    return this.#services;
  }

  /** Undefined until the node is wired and belongs to a cluster. */
  readonly metadata = (): ClusterMetadata | undefined =>
    this.#services?.cluster.metadata.current()?.metadata;

  readonly settings = (): ClusterSettings => this.metadata()?.settings ?? DEFAULT_SETTINGS;
}
