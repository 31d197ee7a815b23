import type { ErrorCode } from '../../core/errors.js';
import type { DataReply, RecordDigest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { OperationContext } from '../routing/operation-context.js';
import type { ReplicaPlan } from '../routing/replica-plan.js';

/** One replica's report on its record. */
export type Inspection =
  | { readonly kind: 'digest'; readonly digest: RecordDigest | undefined }
  | { readonly kind: 'corrupt' }
  | { readonly kind: 'failed'; readonly code: ErrorCode; readonly message: string };

export interface InspectionQuery {
  readonly plan: ReplicaPlan;
  readonly key: Uint8Array;
  readonly remainingMs: number;
}

/**
 * Requests a digest from every replica in a plan. Resolves within the timeout with a result or
 * failure for each.
 */
export async function inspectCopies(
  context: OperationContext,
  query: InspectionQuery,
): Promise<ReadonlyMap<NodeId, Inspection>> {
  const { replicas } = query.plan;
  const inspections = await Promise.all(
    replicas.map(
      async ({ nodeId }) => [nodeId, await inspectCopy(context, query, nodeId)] as const,
    ),
  );
  return new Map(inspections);
}

function inspectCopy(
  context: OperationContext,
  { plan, key, remainingMs }: InspectionQuery,
  nodeId: NodeId,
): Promise<Inspection> {
  return new Promise((resolve) => {
    // Do not hang if a replica or its connection overruns the deadline.
    const timer = context.clock.after(remainingMs, () => {
      resolve(noReply(remainingMs));
    });
    const request = {
      kind: 'read',
      epoch: plan.epoch,
      namespace: plan.namespace,
      key,
      mode: 'digest',
      skipsCache: true,
      stamp: context.hlc.read(),
    } as const;
    context.router.send(nodeId, { request, remainingMs }, (reply) => {
      timer.cancel();
      resolve(inspectionOf(reply, remainingMs));
    });
  });
}

function inspectionOf(reply: DataReply, remainingMs: number): Inspection {
  switch (reply.kind) {
    case 'digest':
      return { kind: 'digest', digest: reply.digest };
    case 'corrupt':
      return { kind: 'corrupt' };
    case 'fenced': {
      const message = `the replica does not own the key at its epoch, ${reply.epoch}`;
      return { kind: 'failed', code: 'KV_EPOCH_CHANGED', message };
    }
    case 'failed':
      if (reply.code === 'timeout') return noReply(remainingMs);
      return { kind: 'failed', code: reply.code, message: reply.message };
    case 'written':
    case 'superseded':
    case 'value':
    case 'serial':
      return { kind: 'failed', code: 'KV_INTERNAL', message: `unexpected reply ${reply.kind}` };
  }
}

function noReply(remainingMs: number): Inspection {
  const message = `no answer in ${Math.round(remainingMs)} ms`;
  return { kind: 'failed', code: 'KV_READ_TIMEOUT', message };
}
