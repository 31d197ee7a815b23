import { LIMITS } from '../../core/limits.js';
import type { ClusterMetadata, MetadataChange } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { Caller } from '../../core/security/caller.js';
import type { Requester } from '../../core/security/requester.js';
import { findUser } from '../../core/security/rights.js';
import {
  certsSinceOf,
  securityOf,
  stageOf,
  type User,
} from '../../core/security/security-state.js';
import { liveGrants, userEntry, type HashedUserChange } from '../../core/security/user-entry.js';
import type {
  CallerView,
  UserChanged,
  UsersView,
  UserView,
  UserViewSource,
} from '../../core/security/user-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import { formatDuration } from '../../stdx/duration.js';
import { joinedView } from '../joined-view.js';
import { clusterWallMs, type ClusterClocks } from '../metadata/cluster-time.js';
import { membersBehind } from '../reports/members-behind.js';
import type { ViewContext } from '../reports/view-context.js';
import type { NamespaceAdminParts } from './namespace-admin.js';

/** Long enough for every shift of operators to see the alert. */
const RECOVERY_ALERT_MS = 24 * 3_600_000;

/** Lists users and changes them through the metadata log. */
export class UserAdmin {
  readonly #parts: NamespaceAdminParts & ClusterClocks;

  constructor(parts: NamespaceAdminParts & ClusterClocks) {
    this.#parts = parts;
  }

  whoAmI({ user, auth, address }: Caller): CallerView {
    const state = joinedView(this.#parts.metadata).metadata;
    return { ...this.#sourceOf(state), user: viewNamed(state, user), auth, address };
  }

  list(): UsersView {
    const state = joinedView(this.#parts.metadata).metadata;
    const users = securityOf(state)
      .users.map((user) => viewOf(state, user))
      .sort((a, b) => compareNames(a.name, b.name));
    return { ...this.#sourceOf(state), epoch: state.epoch, users };
  }

  /**
   * Commits a change, then waits briefly for all reachable nodes to apply it.
   * @throws KvError KV_USAGE, KV_NAMESPACE_UNKNOWN, KV_FORBIDDEN, KV_NO_VOTER_MAJORITY
   */
  async change(
    change: HashedUserChange,
    remainingMs: number,
    by?: Requester,
  ): Promise<UserChanged> {
    const { clock, metadata, name } = this.#parts;
    const endMs = clock.monotonicMs() + remainingMs;
    const decide = ({ metadata: state }: ClusterView): MetadataChange =>
      userEntry(state, change, { node: name, atMs: clusterWallMs(this.#parts, state) });
    const view = await metadata.change(decide, remainingMs, by);
    const propagationMs = Math.min(LIMITS.namespacePropagationMs, endMs - clock.monotonicMs());
    return {
      ...this.#sourceOf(view.metadata),
      epoch: view.metadata.epoch,
      user: viewNamed(view.metadata, change.name),
      behind: await membersBehind(this.#parts, view, propagationMs),
    };
  }

  #sourceOf(state: ClusterMetadata): UserViewSource {
    return { viewedFrom: this.#parts.name, cluster: state.clusterName, stage: stageOf(state) };
  }
}

/** Reports the passwords that were recently reset without a login. */
export function recoveredUserAlerts({ view, atMs }: ViewContext): readonly AlertView[] {
  return securityOf(view.metadata).users.flatMap(({ name, recovered }): AlertView | [] => {
    if (recovered === undefined || Math.abs(atMs - recovered.atMs) >= RECOVERY_ALERT_MS) return [];
    const ago = formatDuration(Math.max(0, atMs - recovered.atMs));
    return {
      severity: 'warn',
      code: 'KV_USER_RECOVERED',
      node: recovered.node,
      message: `reset the password of user ${name} ${ago} ago, on a request in its data directory`,
      hints: [`kv user show ${name}`],
    };
  });
}

function viewNamed(state: ClusterMetadata, name: string | undefined): UserView | undefined {
  const user = name === undefined ? undefined : findUser(state, name);
  return user && viewOf(state, user);
}

function viewOf(state: ClusterMetadata, user: User): UserView {
  return {
    name: user.name,
    grants: liveGrants(state, user).map(({ role, namespaces }) => {
      const ids = new Set(namespaces);
      const names = state.namespaces.filter(({ id }) => ids.has(id)).map(({ name }) => name);
      return {
        role,
        allNamespaces: namespaces === undefined,
        namespaces: names.sort(compareNames),
      };
    }),
    hasPassword: user.password !== undefined,
    disabled: user.disabled,
    certsSinceMs: certsSinceOf(state, 'user', user.name) || undefined,
  };
}
