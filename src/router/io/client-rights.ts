import type { Dispatcher } from '../../client/operations/dispatcher.js';
import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  RECHECK_PROOFS_MAX,
  type LoginRequest,
  type RecheckedLogins,
} from '../../core/security/login-calls.js';
import { permits, type Rights } from '../../core/security/rights.js';
import type { AnonymousClient } from '../../core/security/security-views.js';
import type { Clock } from '../../env/clock.js';
import type { TaskGroup } from '../../env/task-group.js';
import { ROUTER_LIMITS } from '../router-limits.js';
import { askNodes } from './login-nodes.js';

/** The rights that a node reported for one proof. All clients with that proof share the object. */
export interface ProofRights {
  readonly proof: string;
  epoch: number;
  rights: Rights;
}

export interface ClientRightsParts {
  readonly clock: Clock;
  readonly tasks: TaskGroup;
  readonly dispatcher: Dispatcher;
  /** Differs between workers, so that they spread over the nodes. */
  readonly workerId: string;
  readonly anonymousClients: () => readonly AnonymousClient[];
  /** Called when a login, or the router itself, is no longer accepted. */
  readonly ended: () => void;
}

/** Logins that wait for a node. */
const CHECKS_MAX = 1024;
/** A node may have a queue of passwords to hash. */
const PASSWORD_MS = 2 * LIMITS.requestMs;

/** Has nodes check a router's logins, and check them again at each new epoch. */
export class ClientRights {
  readonly #parts: ClientRightsParts;
  /** The accepted proofs. An entry goes with the last connection that used it. */
  readonly #known = new Map<string, WeakRef<ProofRights>>();
  #cluster: Omit<RecheckedLogins, 'rights'> = { epoch: 0, stage: 'off', auditsData: false };
  #recheckedMs = Number.NEGATIVE_INFINITY;
  #refusal: KvError | undefined;
  #hasEnded = false;
  #checks = 0;

  constructor(parts: ClientRightsParts) {
    this.#parts = parts;
  }

  /** What the latest recheck said about the cluster. */
  get cluster(): Omit<RecheckedLogins, 'rights'> {
    return this.#cluster;
  }

  /** Why nodes refuse the router itself, if they do. */
  get refusal(): KvError | undefined {
    return this.#refusal;
  }

  /** Rechecks every second, until the group stops. */
  start(): void {
    const { tasks, ended } = this.#parts;
    tasks.spawn('login recheck', async () => {
      while (!tasks.isStopping()) {
        const hasMore = await this.#recheck();
        if (this.#hasEnded && !tasks.isStopping()) ended();
        this.#hasEnded = false;
        if (!hasMore) await tasks.pause(ROUTER_LIMITS.heartbeatMs);
      }
    });
  }

  observeEpoch(epoch: number): void {
    if (epoch <= this.#cluster.epoch) return;
    this.#cluster = { ...this.#cluster, epoch };
    // A login can bring a role in a new namespace before a heartbeat says that the old one is gone.
    this.#parts.dispatcher.cache.clear();
  }

  /** Whether a node has lately confirmed these rights for the newest epoch that the router knows. */
  isCurrent({ epoch }: ProofRights): boolean {
    const ageMs = this.#parts.clock.monotonicMs() - this.#recheckedMs;
    return epoch >= this.#cluster.epoch && ageMs < ROUTER_LIMITS.silenceMs;
  }

  /** Returns the rights of a proof that another connection has logged in with, if they are current. */
  find(proof: string): ProofRights | undefined {
    const found = this.#known.get(proof)?.deref();
    return found !== undefined && this.isCurrent(found) ? found : undefined;
  }

  /** Has a node check a login. A refused client gets no rights. @throws KvError if no node decides */
  async check(request: LoginRequest, affinity: string): Promise<ProofRights> {
    if (this.#checks >= CHECKS_MAX)
      throw new KvError('KV_OVERLOADED', 'the router is checking too many logins: try again');
    const timeoutMs = request.proof === '' ? PASSWORD_MS : ROUTER_LIMITS.heartbeatMs;
    this.#checks += 1;
    const end = await askNodes(this.#parts.dispatcher, affinity, (logins) =>
      logins.check(request, timeoutMs),
    ).finally(() => {
      this.#checks -= 1;
    });
    if ('error' in end)
      throw new KvError('KV_NOT_READY', `the router cannot check the login: ${end.error.message}`);
    const checked = { ...end.reply };
    this.observeEpoch(checked.epoch);
    const known = this.#known.get(checked.proof)?.deref();
    if (known !== undefined) {
      this.#update(known, checked);
      return known;
    }
    if (isAccepted(checked.rights)) this.#known.set(checked.proof, new WeakRef(checked));
    return checked;
  }

  /** Returns whether more proofs can be rechecked at once. */
  async #recheck(): Promise<boolean> {
    const { clock, dispatcher, workerId, anonymousClients } = this.#parts;
    const outdated = this.#listOutdated().slice(0, RECHECK_PROOFS_MAX);
    const proofs = outdated.map(({ proof }) => proof);
    const sentMs = clock.monotonicMs();
    const end = await askNodes(dispatcher, workerId, (logins) =>
      logins.recheck({ proofs, anonymousClients: anonymousClients() }, ROUTER_LIMITS.heartbeatMs),
    );
    if ('error' in end) {
      if (!end.isRefusal) return false;
      this.#refusal = end.error;
      this.#hasEnded = true;
      return false;
    }
    const { rights, ...cluster } = end.reply;
    this.#refusal = undefined;
    if (cluster.epoch < this.#cluster.epoch) return false;
    this.observeEpoch(cluster.epoch);
    this.#cluster = cluster;
    this.#recheckedMs = sentMs;
    for (const [at, one] of outdated.entries()) {
      const reported = rights[at];
      if (reported === undefined) return false;
      this.#update(one, { epoch: cluster.epoch, rights: reported });
    }
    return this.#listOutdated().length > 0;
  }

  #listOutdated(): ProofRights[] {
    const outdated: ProofRights[] = [];
    for (const [proof, reference] of this.#known) {
      const one = reference.deref();
      if (one === undefined) this.#known.delete(proof);
      else if (one.epoch < this.#cluster.epoch) outdated.push(one);
    }
    return outdated;
  }

  #update(known: ProofRights, { epoch, rights }: Omit<ProofRights, 'proof'>): void {
    if (epoch <= known.epoch) return;
    known.epoch = epoch;
    known.rights = rights;
    if (isAccepted(rights)) return;
    this.#known.delete(known.proof);
    this.#hasEnded = true;
  }
}

/** Whether the rights are those of a login. A node's or router's certificate has fewer. */
export function isAccepted(rights: Rights): boolean {
  return permits(rights, 'view-cluster');
}
