import { asKvError, KvError } from '../../core/errors.js';
import type { NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import { attemptMsOf, type ClientRequest, type ClientResult } from '../../core/operations.js';
import { RetryBudget } from '../../core/retry/retry-budget.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import {
  actionOf,
  authorize,
  authorizeNeed,
  withinRole,
  type Need,
} from '../../core/security/authorize.js';
import type { Caller } from '../../core/security/caller.js';
import { admittedCaller } from '../../core/security/requester.js';
import type { LeaseRequest, PartitionSnapshot, SnapshotLease } from '../../core/snapshot.js';
import { VersionIssuer } from '../../core/version/version-issuer.js';
import { namespaceIdIn } from '../../core/views/slow-views.js';
import type { CallerAccess, RunningOperation } from '../../env/caller-access.js';
import { LocalOperation, retryRead, type LocalContext } from '../../env/local-operation.js';
import type { Random } from '../../env/random.js';
import type { Readiness } from '../services.js';
import { FirstNamespaces, type FirstNamespacesParts } from './first-namespaces.js';

/** Receives what the audit log and the metrics of the client port record. */
export interface LoginObserver {
  /** `method` is the client port's method that does the same, such as `Put`. */
  refused(
    caller: Caller,
    call: { readonly method: string; readonly need: Need },
    error: KvError,
  ): void;
  watchesData(): boolean;
  operation(caller: Caller, request: ClientRequest, result: ClientResult | KvError): void;
  scanned(caller: Caller, namespace: string): void;
  created(caller: Caller, namespace: string, error: KvError | undefined): void;
}

export interface NodeLoginsParts extends FirstNamespacesParts {
  readonly random: Random;
  /** The parts of `KvNode` that a caller uses. */
  readonly node: FirstNamespacesParts['node'] &
    Pick<CallerAccess, 'guess' | 'isAlone' | 'scan'> & {
      readonly snapshots: Pick<CallerAccess, 'lease'>;
    } & Pick<LocalContext, 'execute'> & {
      readonly readiness: Pick<Readiness, 'refusesClients'>;
    };
  readonly observer?: LoginObserver | undefined;
}

interface SharedLoginParts extends NodeLoginsParts {
  readonly context: LocalContext;
  readonly namespaces: FirstNamespaces;
  readonly open: Set<NodeAccess>;
}

const CREATE: Need = { action: 'change-cluster' };

/** Gives callers inside this process access to the data, with the checks of the client port. */
export class NodeLogins {
  readonly #shared: SharedLoginParts;

  constructor(parts: NodeLoginsParts) {
    const { clock, random, node } = parts;
    const versions = new VersionIssuer(random.bytes(8));
    const namespaces = new FirstNamespaces(parts);
    const context: LocalContext = {
      clock,
      random,
      patience: 'patient',
      hasOneRoute: true,
      modeOf: (name) => namespaces.modeOf(name),
      execute: (request, ms, done) =>
        node.execute(request, Math.min(ms, attemptMsOf(request)), done),
      isClosed: () => node.readiness.refusesClients() !== undefined,
      budget: new RetryBudget(),
      issue: () => versions.issue(clock.wallMs()),
      observe: (version) => versions.observe(version),
    };
    const open = new Set<NodeAccess>();
    this.#shared = { context, open, namespaces, ...parts };
    node.metadata.subscribe(() => {
      for (const access of open) access.review();
    });
  }

  /** Returns the access of a caller who is accepted. */
  open(caller: Caller): CallerAccess {
    const access = new NodeAccess(this.#shared, caller);
    this.#shared.open.add(access);
    return access;
  }
}

class NodeAccess implements CallerAccess {
  readonly user: string | undefined;
  readonly #shared: SharedLoginParts;
  readonly #caller: Caller;
  readonly #ending = new AbortController();
  readonly #byRights: string;
  readonly #byAddress: string;

  constructor(shared: SharedLoginParts, caller: Caller) {
    const { salt = '', issuedMs = '' } = caller.login() ?? {};
    this.user = caller.user;
    this.#shared = shared;
    this.#caller = caller;
    this.#byRights = `${caller.user ?? ''} ${salt} ${issuedMs}`;
    this.#byAddress = `${this.#byRights} ${caller.address}`;
  }

  /**
   * Includes the address while operations are audited, because the log names each one's connection.
   */
  get identity(): string {
    return this.#shared.observer?.watchesData() === true ? this.#byAddress : this.#byRights;
  }

  get ended(): AbortSignal {
    return this.#ending.signal;
  }

  execute(
    sent: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): RunningOperation | undefined {
    const { context, observer } = this.#shared;
    const refusal = this.refusal(actionOf(sent), sent.namespace);
    if (refusal !== undefined) {
      done(refusal);
      return undefined;
    }
    const request = withinRole(this.#caller, sent);
    const observed: typeof done =
      observer?.watchesData() === true
        ? (result) => {
            observer.operation(this.#caller, request, result);
            done(result);
          }
        : done;
    return new LocalOperation(context, request, remainingMs).start(observed);
  }

  /** A read that must be refused or audited goes through `execute`. */
  async guess(namespace: string, key: Uint8Array): Promise<PartitionSnapshot | undefined> {
    const { node, observer } = this.#shared;
    if (!this.mayRead(namespace) || observer?.watchesData() === true) return undefined;
    return await node.guess?.(namespace, key);
  }

  isAlone(): boolean {
    return this.#shared.node.isAlone?.() === true;
  }

  async scan(request: ScanRequest, remainingMs: number): Promise<ScanResult> {
    const { context, node, observer } = this.#shared;
    const refusal = this.#refusalOf('Scan', 'read', request.namespace);
    if (refusal !== undefined) throw refusal;
    if (request.cursor === '') observer?.scanned(this.#caller, request.namespace);
    return await retryRead(context, remainingMs, (leftMs) => node.scan(request, leftMs));
  }

  async lease(request: LeaseRequest, remainingMs: number): Promise<SnapshotLease> {
    const { context, node } = this.#shared;
    const refusal = this.#refusalOf('OpenSnapshot', 'read', request.namespace);
    if (refusal !== undefined) throw refusal;
    return await retryRead(context, remainingMs, (leftMs) => node.snapshots.lease(request, leftMs));
  }

  refusal(action: 'read' | 'write', namespace: string): KvError | undefined {
    return this.#refusalOf(action === 'read' ? 'Get' : 'Put', action, namespace);
  }

  mayRead(namespace: string | undefined): boolean {
    return authorize(this.#caller, 'read', namespace) === undefined;
  }

  idOf(namespace: string): number {
    return namespaceIdIn(
      this.#shared.node.metadata.current()?.metadata.namespaces ?? [],
      namespace,
    );
  }

  modeOf(namespace: string): NamespaceMode | undefined {
    return this.#shared.namespaces.modeOf(namespace);
  }

  async openNamespace(
    name: string,
    { create }: { readonly create: boolean },
  ): Promise<NamespaceMode | undefined> {
    const { namespaces, observer } = this.#shared;
    const caller = this.#caller;
    const mayCreate = create && authorizeNeed(caller, CREATE) === undefined;
    if (this.modeOf(name) !== undefined) return this.modeOf(name);
    if (!mayCreate) await namespaces.sync();
    else
      await namespaces.create(name, admittedCaller(caller, CREATE), (end) => {
        end.then(
          () => observer?.created(caller, name, undefined),
          (error: unknown) => observer?.created(caller, name, asKvError(error)),
        );
      });
    const mode = this.modeOf(name);
    if (mode !== undefined || !create) return mode;
    const why = mayCreate ? 'could not be created in time' : 'only an operator may create it';
    throw new KvError('KV_NAMESPACE_UNKNOWN', `namespace ${name} does not exist, and ${why}`, {
      hints: [`kv namespace create ${name} --mode serial`],
    });
  }

  close(): void {
    this.#shared.open.delete(this);
  }

  /** Ends the access if new metadata no longer accepts its caller. */
  review(): void {
    if (!this.#caller.isAccepted()) this.#ending.abort();
  }

  #refusalOf(method: string, action: 'read' | 'write', namespace: string): KvError | undefined {
    const error = authorize(this.#caller, action, namespace);
    if (error !== undefined)
      this.#shared.observer?.refused(this.#caller, { method, need: { action, namespace } }, error);
    return error;
  }
}
