import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  ClusterMetadata,
  Member,
  MetadataChange,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { revokedUpTo } from '../../core/security/certificate-times.js';
import type { Requester } from '../../core/security/requester.js';
import { stageOf, type SecurityStage } from '../../core/security/security-state.js';
import type {
  RevokeRequest,
  StageChanged,
  StageRequest,
  TlsCheck,
  TlsReport,
} from '../../core/security/security-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { pause } from '../../env/pause.js';
import type { NodeTls } from '../../env/tls.js';
import { startedInBatches } from '../../pacing/incremental.js';
import { joinedView } from '../joined-view.js';
import { clusterWallMs } from '../metadata/cluster-time.js';
import { membersHash } from '../reports/brief-report.js';
import type { ContextParts } from '../services.js';
import { dialTargets, missingTrust } from './sampled-checks.js';

export interface SecurityAdminParts extends ContextParts<
  'ownId' | 'clock' | 'metadata' | 'liveness' | 'peers'
> {
  readonly tls?: NodeTls | undefined;
  readonly stopping: AbortSignal;
}

/** What stops one node from moving to the next stage. */
interface Problem {
  readonly node: string;
  readonly detail: string;
}

type NodeSecurity = TlsReport & { readonly node: string };

/**
 * The timeout of a test dial's probe. It exceeds that of the dial, so a failed dial gives its
 * reason.
 */
const PROBE_MS = LIMITS.dialMs + 500;
const CHECK_MS = 2 * PROBE_MS;
/** How long plain links get to drain after the change to `optional`, and how often to poll. */
const DRAIN_MS = 10_000;
const POLL_MS = 200;
/** An error travels in a gRPC trailer, which has to stay small. */
const PROBLEMS_LISTED = 12;

/** Changes the security stage once the cluster is ready for it, and revokes certificates. */
export class SecurityAdmin {
  readonly #parts: SecurityAdminParts;

  constructor(parts: SecurityAdminParts) {
    this.#parts = parts;
  }

  /**
   * Moves the cluster one stage forward or back. Does nothing if it is at that stage.
   * @throws KvError KV_STAGE_REFUSED; KV_NO_VOTER_MAJORITY
   */
  async setStage(
    request: StageRequest,
    remainingMs: number,
    by?: Requester,
  ): Promise<StageChanged> {
    const { clock, metadata } = this.#parts;
    const endMs = clock.monotonicMs() + remainingMs;
    const { stage } = request;
    const before = joinedView(this.#parts.metadata).metadata;
    const from = stageOf(before);
    if (from === stage) return { epoch: before.epoch, skipped: [] };
    if (from !== 'optional' && stage !== 'optional')
      throw new KvError('KV_STAGE_REFUSED', `the stage is ${from}: change it to optional first`, {
        hints: ['kv help security stage'],
      });
    const isForward = from === 'off' || stage === 'required';
    const skipped = isForward ? await this.#checkCluster(before, request, remainingMs) : [];
    if (from === 'required') refuseIfAny(stage, await this.#findGuarded(before));
    if (request.dryRun) return { epoch: before.epoch, skipped };
    const view = await metadata.change(
      ({ metadata: now }) => {
        if (stageOf(now) === stage) return undefined;
        if (stageOf(now) === from && idsOf(now) === idsOf(before))
          return { kind: 'set-stage', stage };
        throw new KvError('KV_STAGE_REFUSED', 'the cluster changed during the checks: try again');
      },
      Math.max(1, endMs - clock.monotonicMs()),
      by,
    );
    return { epoch: view.metadata.epoch, skipped };
  }

  /** Refuses all certificates issued so far for a node name. @throws KvError as `setStage` does */
  revokeNode(
    request: RevokeRequest,
    remainingMs: number,
    by?: Requester,
  ): Promise<{ epoch: number }> {
    return this.#revoke({ ...request, holder: 'node' }, remainingMs, by);
  }

  /** Like `revokeNode`, for a router name. */
  revokeRouter(
    request: RevokeRequest,
    remainingMs: number,
    by?: Requester,
  ): Promise<{ epoch: number }> {
    return this.#revoke({ ...request, holder: 'router' }, remainingMs, by);
  }

  async #revoke(
    { holder, name, nowMs }: RevokeRequest & { readonly holder: 'node' | 'router' },
    remainingMs: number,
    by?: Requester,
  ): Promise<{ epoch: number }> {
    const decide = ({ metadata }: ClusterView): MetadataChange => {
      const certsSince = revokedUpTo(clusterWallMs(this.#parts, metadata), nowMs);
      return { kind: 'revoke-certs', holder, name, certsSince };
    };
    const view = await this.#parts.metadata.change(decide, remainingMs, by);
    return { epoch: view.metadata.epoch };
  }

  /** Reads this node's certificate files, then dials each of the other nodes over TLS. */
  async check(nodeIds: readonly NodeId[]): Promise<TlsCheck> {
    const { tls, ownId } = this.#parts;
    if (tls === undefined) return { failures: ['does not support TLS'], plainPeers: [] };
    tls.reload();
    const { directory, loadError, plainPeers } = tls.report();
    if (loadError !== '') return { failures: [loadError], plainPeers };
    if (tls.generation() === 0) return { failures: [`no certificate in ${directory}`], plainPeers };
    const others = [...new Set(nodeIds)].filter((nodeId) => nodeId !== ownId);
    const failures = await Promise.all(others.map((nodeId) => this.#testDial(tls, nodeId)));
    return { failures: failures.flat(), plainPeers };
  }

  async #testDial(tls: NodeTls, nodeId: NodeId): Promise<string[]> {
    const { peers } = this.#parts;
    const failed = (why: string): string[] => [
      `cannot reach ${peers.nameOf(nodeId)} over TLS: ${why}`,
    ];
    const address = peers.linkTo(nodeId)?.address;
    if (address === undefined) return failed('no known address');
    const link = tls.link(address, { tls: true });
    try {
      await link.control({ kind: 'probe' }, PROBE_MS);
      return link.remote()?.nodeId === nodeId ? [] : failed('another node has its address');
    } catch (error) {
      return failed(expected(error).message);
    } finally {
      link.close();
    }
  }

  /** Returns the names of the nodes that were skipped. @throws KvError unless all are ready */
  async #checkCluster(
    state: ClusterMetadata,
    { stage, skipDown }: StageRequest,
    remainingMs: number,
  ): Promise<string[]> {
    const up = membersOf(state).filter((member) => !this.#isDown(member));
    const down = membersOf(state).flatMap((member) => (this.#isDown(member) ? [member.name] : []));
    const detail = 'it is down; start it, or pass --skip-down';
    if (!skipDown)
      refuseIfAny(
        stage,
        down.map((node) => ({ node, detail })),
      );
    // The first round dials nobody. It makes every node load files that were only just installed.
    for (const targets of [[], up.map(({ nodeId }) => nodeId)])
      refuseIfAny(stage, await this.#collectProblems(up, targets, ({ failures }) => failures));
    if (up.length > VIEW_LIMITS.completeMembers) {
      const { reports, silent } = await this.#collectReports(state, up);
      refuseIfAny(stage, [...silent, ...missingTrust(reports)]);
    }
    if (stage === 'required')
      refuseIfAny(
        stage,
        await this.#awaitPlainLinks(up, down, Math.min(DRAIN_MS, remainingMs / 2)),
      );
    return down;
  }

  /** Finds the running nodes that would stop if the cluster needed no logins. */
  async #findGuarded(state: ClusterMetadata): Promise<Problem[]> {
    const up = membersOf(state).filter((member) => !this.#isDown(member));
    const { reports, silent } = await this.#collectReports(state, up);
    const detail = 'it listens beyond loopback; restart it with --insecure';
    const guarded = reports.filter(({ isGuarded }) => isGuarded === true);
    return [...silent, ...guarded.map(({ node }) => ({ node, detail }))];
  }

  #isDown({ nodeId }: Member): boolean {
    const { ownId, liveness } = this.#parts;
    return nodeId !== ownId && liveness.stateOf(nodeId) === 'down';
  }

  /** Waits for plain peer connections to close, and returns those that remain. */
  async #awaitPlainLinks(
    up: readonly Member[],
    down: readonly string[],
    withinMs: number,
  ): Promise<Problem[]> {
    const { clock, stopping } = this.#parts;
    const endMs = clock.monotonicMs() + withinMs;
    for (;;) {
      const problems = await this.#collectProblems(up, [], ({ failures, plainPeers }) => [
        ...failures,
        ...plainPeers
          .filter((name) => !down.includes(name))
          .map((name) => `still has a plain connection from ${name}`),
      ]);
      if (problems.length === 0 || stopping.aborted || clock.monotonicMs() > endMs) return problems;
      await pause(clock, POLL_MS, stopping);
    }
  }

  async #collectProblems(
    members: readonly Member[],
    targets: readonly NodeId[],
    pick: (check: TlsCheck) => readonly string[],
  ): Promise<Problem[]> {
    const found = await this.#callEach(members, async ({ nodeId, name }, at) =>
      pick(await this.#requestCheck(nodeId, dialTargets(targets, at))).map((detail) => ({
        node: name,
        detail,
      })),
    );
    return found.flat();
  }

  async #collectReports(
    state: ClusterMetadata,
    up: readonly Member[],
  ): Promise<{ readonly reports: NodeSecurity[]; readonly silent: Problem[] }> {
    const { ownId, peers, tls } = this.#parts;
    const brief = { membersHash: membersHash(state.members), about: [] };
    const silent: Problem[] = [];
    const found = await this.#callEach(
      up,
      async ({ nodeId, name: node }): Promise<NodeSecurity[]> => {
        try {
          const reply =
            nodeId === ownId
              ? undefined
              : await peers.linkTo(nodeId)?.meta({ kind: 'report', brief }, CHECK_MS);
          const own = nodeId === ownId ? tls?.report() : undefined;
          const security = reply?.kind === 'report' ? reply.report.security : own;
          if (security !== undefined) return [{ node, ...security }];
          silent.push({ node, detail: 'did not report its certificates' });
        } catch (error) {
          if (!(error instanceof KvError)) throw error;
          silent.push({ node, detail: `did not respond: ${error.message}` });
        }
        return [];
      },
    );
    return { reports: found.flat(), silent };
  }

  #callEach<R>(
    members: readonly Member[],
    call: (member: Member, at: number) => Promise<R>,
  ): Promise<R[]> {
    return startedInBatches(
      { clock: this.#parts.clock, atOnce: VIEW_LIMITS.completeMembers },
      members,
      call,
    );
  }

  async #requestCheck(nodeId: NodeId, nodeIds: readonly NodeId[]): Promise<TlsCheck> {
    const { ownId, peers } = this.#parts;
    if (nodeId === ownId) return await this.check(nodeIds);
    try {
      const reply = await peers.linkTo(nodeId)?.meta({ kind: 'tls-check', nodeIds }, CHECK_MS);
      if (reply?.kind === 'tls-checked') return reply;
      return { failures: ['did not run the check'], plainPeers: [] };
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return { failures: [`did not respond: ${error.message}`], plainPeers: [] };
    }
  }
}

function membersOf({ members }: ClusterMetadata): Member[] {
  return members.filter(({ state }) => state !== 'removed');
}

function idsOf(state: ClusterMetadata): string {
  return membersOf(state)
    .map(({ nodeId }) => nodeId)
    .join();
}

function refuseIfAny(stage: SecurityStage, problems: readonly Problem[]): void {
  if (problems.length === 0) return;
  const listed = problems.slice(0, PROBLEMS_LISTED);
  const more =
    listed.length < problems.length
      ? ` (${listed.length} of ${problems.length} problems shown)`
      : '';
  throw new KvError('KV_STAGE_REFUSED', `the cluster is not ready for stage ${stage}${more}`, {
    replicas: listed.map((problem) => ({ state: 'failed:', ...problem })),
    hints: ['kv security status'],
  });
}
