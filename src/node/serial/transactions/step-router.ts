import { expected, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { tokenOf } from '../../../core/ring/token.js';
import type { Amendment } from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import type { Step, StepResult } from '../../../core/serial/steps.js';
import type { Version } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import { LruCache } from '../../../stdx/lru-cache.js';
import { hasFeature } from '../../routing/operation-context.js';
import type { CompletedCommand, Submission } from '../paxos/batch.js';
import { forwardStep, hedgeForward, ownerOf } from '../forwarding.js';
import type { StepTask } from './resolver.js';
import { nameOf } from '../paxos/registers.js';
import { Round, type ProposerParts } from '../paxos/round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { votersOf } from '../paxos/voters.js';

type Done = (result: StepResult | KvError) => void;
type Submit = (address: PartitionAddress, submission: Submission) => void;

interface RoutedStep extends Omit<StepTask, 'namespace' | 'partition'> {
  readonly address: PartitionAddress;
  readonly step: Step;
  readonly deadlineMs: number;
}

/**
 * Runs each step where a client's request for its partition would run, and on a voter if it can. If that
 * owner fails or falls silent, this node runs the step too, which is always safe.
 */
export class StepRouter {
  readonly #parts: ProposerParts;
  readonly #submit: Submit;
  /** The attempts that this node has lately resolved. A late copy of their `intend` would lock its keys until it lapsed. */
  readonly #resolved = new LruCache<string, true>({ maxEntries: SERIAL_LIMITS.resolvedAttempts });

  constructor(parts: ProposerParts, submit: Submit) {
    this.#parts = parts;
    this.#submit = submit;
  }

  /** @throws KvError */
  run(task: StepTask, step: Step): Promise<StepResult> {
    const { clock, buggify } = this.#parts.context;
    const { namespace, partition, trace, isForwarded, onSent, isGivenUp, amends } = task;
    const deadlineMs = task.deadlineMs ?? clock.monotonicMs() + LIMITS.requestMs;
    const address = { namespace, token: tokenOf(partition), partition };
    return new Promise((resolve, reject) => {
      const routed = { address, step, deadlineMs, trace, isForwarded, onSent, isGivenUp, amends };
      const done: Done = (result) => (result instanceof KvError ? reject(result) : resolve(result));
      if (buggify('transaction.repeated-step'))
        this.#routeLate({ ...routed, trace: undefined }, () => undefined);
      if (buggify('transaction.late-step')) this.#routeLate(routed, done);
      else this.#route(routed, done);
    });
  }

  #route(routed: RoutedStep, done: Done): void {
    const { step, amends: version } = routed;
    if (version === undefined || (step.kind !== 'resolve' && step.kind !== 'forget'))
      this.#propose(routed, done);
    else
      void this.#amend(routed, { version, step }).then((isAmended) =>
        isAmended ? done({ kind: 'done' }) : this.#propose(routed, done),
      );
  }

  #propose(routed: RoutedStep, done: Done): void {
    const reroute = (): boolean => this.#forward(routed, done);
    if (!reroute()) this.#runHere(routed, done, reroute);
  }

  /** Half of the time is kept for the ballot that follows a failure, and reports its cause. */
  async #amend({ address, deadlineMs: endMs }: RoutedStep, amendment: Amendment): Promise<boolean> {
    const { context, counters } = this.#parts;
    const deadlineMs = (context.clock.monotonicMs() + endMs) / 2;
    const task = { address, operation: 'write', deadlineMs, traces: [] } as const;
    try {
      const isAmended = await new Round(this.#parts, task).amend(amendment);
      if (isAmended) counters.amended.inc();
      return isAmended;
    } catch (error) {
      expected(error);
      return false;
    }
  }

  /** Delays a step in the simulator. Most delays are short, and a few outlast the waiters' first questions. */
  #routeLate(routed: RoutedStep, done: Done): void {
    const { context, random } = this.#parts;
    const chance = random.nextFloat();
    const delayMs = 1.25 * SERIAL_LIMITS.silentHoldMs * chance * chance * chance * chance;
    routed.onSent?.();
    context.clock.after(delayMs, () => this.#route(routed, done));
  }

  /** Returns false if this node should run the step. */
  #forward(routed: RoutedStep, done: Done): boolean {
    const parts = this.#parts;
    const { address, step, deadlineMs } = routed;
    const owner = this.#ownerOf(routed);
    if (owner === undefined || routed.isGivenUp?.() === true) return false;
    const { nodeId } = owner;
    routed.onSent?.();
    const first = (end: Done, isHedged?: () => boolean): void =>
      forwardStep(parts, { nodeId, address, step, deadlineMs }, (result) => {
        const hasFailed = result instanceof KvError && result.code !== 'KV_CONTENDED';
        if (!hasFailed || isHedged?.() === true || parts.context.clock.monotonicMs() >= deadlineMs)
          end(result);
        else if (parts.failedOwners.has(nodeId, address)) this.#propose(routed, end);
        else {
          parts.contended.delete(address);
          this.#runHere(routed, end);
        }
      });
    if (owner.isNeeded) first(done);
    else {
      // If the copy has to wait, it rejoins the first, unless that owner is still silent.
      const hedge = (end: Done): void =>
        this.#runHere(routed, end, () => this.#forward(routed, end));
      hedgeForward(parts, { nodeId, address, first, again: hedge }, done);
    }
    return true;
  }

  #ownerOf({ address, step, isForwarded = false }: RoutedStep): ReturnType<typeof ownerOf> {
    const { context, hlc } = this.#parts;
    try {
      const { namespace, plan, isVoter } = votersOf(context.plans(), address);
      const votes = plan.replicas.some(
        ({ nodeId }, replica) => nodeId === context.router.ownId && isVoter[replica],
      );
      // Passing on a forwarded step could make it circle.
      const avoidsSelf = !isForwarded && (!votes || hlc.isCeilingLate());
      const isWaiting = step.kind === 'decide' && step.borrowed !== undefined;
      return ownerOf(this.#parts, namespace, { address, avoidsSelf, isWaiting });
    } catch (error) {
      // The proposer meets the same error, and reports it.
      expected(error);
      return undefined;
    }
  }

  #runHere(routed: RoutedStep, done: Done, reroute?: () => boolean): void {
    const { address, step, deadlineMs, trace, onSent } = routed;
    if (step.kind === 'resolve') this.#resolved.set(nameIn(address, step.attempt), true);
    const isLate = (): boolean =>
      step.kind === 'intend' &&
      step.decider !== undefined &&
      this.#resolved.get(nameIn(address, step.attempt)) === true &&
      hasFeature(this.#parts.context, 'sharedLocks');
    this.#submit(address, {
      command: { kind: 'step', step },
      deadlineMs,
      trace,
      reroute,
      onSent,
      isGivenUp: routed.isGivenUp ?? isLate,
      done: (completed) => {
        if (!(completed instanceof KvError)) done(resultOf(completed));
        // Its coordinator may still be waiting, if a waiter has ended an earlier copy.
        else done(isLate() ? { kind: 'declined' } : completed);
      },
    });
  }
}

function nameIn(address: PartitionAddress, attempt: Version): string {
  return `${attempt.ms} ${attempt.logical} ${attempt.writerLo} ${nameOf(address)}`;
}

function resultOf({ effect, round }: CompletedCommand): StepResult | KvError {
  if (effect.kind === 'refused') return effect.error;
  assert(effect.kind === 'stepped', 'a step has the effect of a step');
  const { result } = effect;
  if (result.kind === 'held')
    return round.mayAmend(result.version) ? { ...result, isAmendable: true } : result;
  if (result.kind !== 'ended') return 'acks' in result ? { ...result, acks: round.acks() } : result;
  const isAmendable = result.outcome !== undefined && round.mayAmend(result.outcome.version);
  return { ...result, acks: round.acks(), isAmendable };
}
