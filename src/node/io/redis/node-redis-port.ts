import type { KvError } from '../../../core/errors.js';
import { findUser } from '../../../core/security/rights.js';
import { stageOf } from '../../../core/security/security-state.js';
import type { LogIn } from '../../../env/caller-access.js';
import type { AccessGate } from '../../../server/grpc/access-gate.js';
import type { CallObserver } from '../../../server/grpc/call-observer.js';
import { RedisPort, type RedisPortParts } from '../../../server/redis/redis-port.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';
import { NodeLogins, type LoginObserver } from '../../login/node-logins.js';
import type { KvNode } from '../../node.js';

export interface NodeRedisParts extends Omit<RedisPortParts, 'logIn' | 'refusal'> {
  /** That of the client port, so that both ports share their limits on logins. */
  readonly gate: Pick<AccessGate, 'logIn' | 'refused'>;
  readonly audit: CallObserver;
  readonly node: () => KvNode | undefined;
  /** The error that clients get until the node exists. */
  readonly starting: () => KvError;
}

/** Creates the Redis port of a node. */
export function nodeRedisPort(parts: NodeRedisParts): RedisPort {
  const { clock, random, config, gate, starting } = parts;
  const observer = observerOf(parts);
  let logins: NodeLogins | undefined;
  const logIn =
    (inbound: Inbound): LogIn =>
    async (credentials) => {
      const node = parts.node();
      const metadata = node?.metadata.current()?.metadata;
      if (node === undefined || metadata === undefined) throw starting();
      // A cluster without security answers as a Redis without a password, also over TLS.
      const isIgnored =
        credentials?.user === 'default' &&
        stageOf(metadata) === 'off' &&
        findUser(metadata, credentials.user) === undefined;
      const caller = await gate.logIn(inbound, isIgnored ? undefined : credentials);
      logins ??= new NodeLogins({ clock, random, node, observer, timeoutMs: config.timeoutMs });
      return logins.open(caller);
    };
  const refusal = (): KvError | undefined => {
    const node = parts.node();
    return node === undefined ? starting() : node.readiness.refusesClients();
  };
  return new RedisPort({ ...parts, logIn, refusal });
}

function observerOf({ gate, audit }: NodeRedisParts): LoginObserver {
  return {
    refused: (caller, call, error) => gate.refused(caller, call, error),
    watchesData: () => audit.watchesData(),
    operation: (caller, request, result) => audit.operation(caller, request, result),
    scanned: (caller, namespace) =>
      void audit.call({ caller, namespace, method: 'Scan', action: 'read' }),
    created: (caller, name, error) => {
      // Another node has created it, and has recorded that.
      if (error?.code === 'KV_NAMESPACE_EXISTS') return;
      const request = { action: 'create', name, replication: {} };
      void audit.call({
        caller,
        request,
        error,
        method: 'ChangeNamespace',
        action: 'change-cluster',
      });
    },
  };
}
