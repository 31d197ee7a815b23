import { expected, KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { tokenOf } from '../../../core/ring/token.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import type { Step, StepResult } from '../../../core/serial/steps.js';
import { assert } from '../../../stdx/assert.js';
import type { CompletedCommand, Submission } from '../paxos/batch.js';
import { forwardStep, hedgeForward, ownerOf } from '../forwarding.js';
import type { StepTask } from './resolver.js';
import type { ProposerParts } from '../paxos/round.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { votersOf } from '../paxos/voters.js';

type Done = (result: StepResult | KvError) => void;
type Submit = (address: PartitionAddress, submission: Submission) => void;

interface RoutedStep extends Pick<StepTask, 'trace' | 'isForwarded' | 'onSent'> {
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

  constructor(parts: ProposerParts, submit: Submit) {
    this.#parts = parts;
    this.#submit = submit;
  }

  /** @throws KvError */
  run(task: StepTask, step: Step): Promise<StepResult> {
    const { clock, buggify } = this.#parts.context;
    const { namespace, partition, trace, isForwarded, onSent } = task;
    const deadlineMs = task.deadlineMs ?? clock.monotonicMs() + LIMITS.requestMs;
    const address = { namespace, token: tokenOf(partition), partition };
    return new Promise((resolve, reject) => {
      const routed = { address, step, deadlineMs, trace, isForwarded, onSent };
      const done: Done = (result) => (result instanceof KvError ? reject(result) : resolve(result));
      if (buggify('transaction.repeated-step'))
        this.#routeLate({ ...routed, trace: undefined }, () => undefined);
      if (buggify('transaction.late-step')) this.#routeLate(routed, done);
      else this.#route(routed, done);
    });
  }

  #route(routed: RoutedStep, done: Done): void {
    const reroute = (): boolean => this.#forward(routed, done);
    if (!reroute()) this.#runHere(routed, done, reroute);
  }

  /** Delays a step in the simulator. Most delays are short, and a few outlast the time for which an intent may hold its keys. */
  #routeLate(routed: RoutedStep, done: Done): void {
    const { context, random } = this.#parts;
    const chance = random.nextFloat();
    const delayMs = 1.25 * SERIAL_LIMITS.holdMs * chance * chance * chance * chance;
    routed.onSent?.();
    context.clock.after(delayMs, () => this.#route(routed, done));
  }

  /** Returns false if this node should run the step. */
  #forward(routed: RoutedStep, done: Done): boolean {
    const parts = this.#parts;
    const { address, step, deadlineMs } = routed;
    const owner = this.#ownerOf(routed);
    if (owner === undefined) return false;
    const { nodeId } = owner;
    routed.onSent?.();
    const again = (end: Done): void => this.#runHere(routed, end);
    const first = (end: Done): void =>
      forwardStep(parts, { nodeId, address, step, deadlineMs }, (result) => {
        const hasFailed = result instanceof KvError && result.code !== 'KV_CONTENDED';
        if (hasFailed && parts.context.clock.monotonicMs() < deadlineMs) {
          parts.contended.delete(address);
          again(end);
        } else end(result);
      });
    if (owner.isNeeded) first(done);
    else hedgeForward(parts, { nodeId, address, first, again }, done);
    return true;
  }

  #ownerOf({ address, isForwarded = false }: RoutedStep): ReturnType<typeof ownerOf> {
    const { context, hlc } = this.#parts;
    try {
      const { namespace, plan, isVoter } = votersOf(context.plans(), address);
      const votes = plan.replicas.some(
        ({ nodeId }, replica) => nodeId === context.router.ownId && isVoter[replica],
      );
      // Passing on a forwarded step could make it circle.
      const avoidsSelf = !isForwarded && (!votes || hlc.isCeilingLate());
      return ownerOf(this.#parts, namespace, { address, avoidsSelf });
    } catch (error) {
      // The proposer meets the same error, and reports it.
      expected(error);
      return undefined;
    }
  }

  #runHere(routed: RoutedStep, done: Done, reroute?: () => boolean): void {
    const { address, step, deadlineMs, trace, onSent } = routed;
    this.#submit(address, {
      command: { kind: 'step', step },
      deadlineMs,
      trace,
      reroute,
      onSent,
      done: (completed) => done(completed instanceof KvError ? completed : resultOf(completed)),
    });
  }
}

function resultOf({ effect, round }: CompletedCommand): StepResult | KvError {
  if (effect.kind === 'refused') return effect.error;
  assert(effect.kind === 'stepped', 'a step has the effect of a step');
  const { result } = effect;
  return 'acks' in result ? { ...result, acks: round.acks() } : result;
}
