import { KvError } from '../../core/errors.js';
import {
  isWrite,
  withWarnings,
  type ClientRequest,
  type ClientResult,
  type WriteRequest,
} from '../../core/operations.js';
import { valueRefusal } from '../../core/size-refusals.js';
import { snapshotBytes, valuesRefusal } from '../../core/snapshot.js';
import type { Transaction } from '../../core/transaction.js';
import type { TraceView } from '../../core/views/trace-views.js';
import { assert } from '../../stdx/assert.js';
import { neededIn } from '../routing/requirement.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';
import type { Command, Effect } from './paxos/commands.js';
import type { ProposerParts } from './paxos/round.js';
import type { Voters } from './paxos/voters.js';
import { encodeId, FUNCTION_HASH, hashOf } from './receipts/receipts.js';
import { SERIAL_LIMITS } from './serial-limits.js';

/** A validated client request. Times are monotonic. */
export interface SerialOperation {
  readonly request: ClientRequest;
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  readonly isForwarded?: boolean;
}

/** An operation's effect, and the ballot that decided it. */
export interface Ending {
  readonly effect: Effect;
  readonly round: { readonly voters: Voters; acks(): readonly string[] };
}

const NO_KEY = {
  kind: 'read',
  found: false,
  value: undefined,
  version: undefined,
  expiresAtMs: undefined,
} as const;

/** @throws KvError */
export function commandOf(parts: ProposerParts, request: ClientRequest): Command {
  if (request.kind === 'snapshot') return request;
  if (!isWrite(request)) return { kind: 'read', key: request.key };
  const refusal =
    request.kind === 'put' ? valueRefusal(request.value, SERIAL_LIMITS.valueBytes) : undefined;
  if (refusal !== undefined) throw refusal;
  // Without an id, the proposer could not tell whether another one finished its proposal.
  const first = request.version ?? parts.context.hlc.issue('order');
  const transaction = transactionOf(request);
  const { conditions, writes } = transaction;
  const id = encodeId(userIdOf(request) ?? first);
  const isRetry = request.kind === 'transact' && request.isRetry === true;
  const isFunction = request.kind === 'transact' && request.anchorKey !== undefined;
  return {
    kind: 'write',
    conditions,
    writes,
    id,
    hash: isFunction ? FUNCTION_HASH : hashOf(transaction),
    firstVersion: first,
    isRetry,
    isFunction,
    turn: request.kind === 'transact' ? request.turn : undefined,
    isOptimistic: request.kind === 'transact' ? request.isOptimistic : undefined,
  };
}

export function resultOf(
  parts: ProposerParts,
  operation: SerialOperation,
  { effect, round }: Ending,
): ClientResult | KvError {
  const { router, clock } = parts.context;
  const { request, startMs } = operation;
  const coordinator = router.nameOf(router.ownId);
  const tookMs = clock.monotonicMs() - startMs;
  const trace = traceOf(operation, round.voters, parts);
  if (effect.kind === 'refused') return withTrace(effect.error, trace);
  if (effect.kind === 'snapshot') {
    const { snapshot } = effect;
    return (
      valuesRefusal(snapshotBytes(snapshot)) ?? {
        snapshot,
        coordinator,
        tookMs,
        trace,
        ...NO_KEY,
      }
    );
  }
  if (effect.kind === 'read') {
    const { found, record } = effect;
    const value = found && request.kind === 'get' ? record?.value : undefined;
    return {
      kind: 'read',
      found,
      value,
      version: record?.version,
      expiresAtMs: record?.expiresAtMs,
      coordinator,
      tookMs,
      trace,
    };
  }
  assert(effect.kind === 'written', 'clients only read and write');
  const { version, sums, isRepeat: repeated, untilMs } = effect;
  const { warnings } = round.voters;
  const acks = round.acks();
  const idExpiresAtMs = userIdOf(request) === undefined || untilMs === 0 ? undefined : untilMs;
  if (repeated) parts.counters.repeated.inc();
  return withWarnings(
    {
      kind: 'written',
      version,
      acks,
      coordinator,
      tookMs,
      warnings: [],
      trace,
      sums,
      repeated,
      idExpiresAtMs,
    },
    warnings,
  );
}

function traceOf(
  { request, trace }: SerialOperation,
  voters: Voters,
  { context: { router } }: ProposerParts,
): TraceView | undefined {
  return trace?.finish({
    operation: request.kind,
    coordinator: router.nameOf(router.ownId),
    coordinatorIsReplica: voters.plan.replicas.some(({ nodeId }) => nodeId === router.ownId),
    level: 'serial',
    needed: neededIn(voters.requirement),
    replicas: voters.isVoter.filter(Boolean).length,
    outcome: 'ok',
    readRepair: 'none',
  });
}

function withTrace(refusal: KvError, trace: TraceView | undefined): KvError {
  if (trace === undefined) return refusal;
  const { code, message, hints, condition, supersededBy, outcome, isFinal } = refusal;
  return new KvError(code, message, {
    hints,
    condition,
    supersededBy,
    isFinal,
    trace: { ...trace, outcome },
  });
}

function userIdOf(request: ClientRequest): string | undefined {
  return request.kind === 'transact' ? request.id : undefined;
}

function transactionOf(request: WriteRequest): Transaction {
  return request.kind === 'transact' ? request : { conditions: [], writes: [request] };
}
