import { expected, KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import type { NodeView } from '../../core/views/node-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { ExitWith } from '../errors/exit-codes.js';
import { timeText } from '../output/lines.js';
import { downNodes, faultsOf, hidesHints, lagOf } from './node-faults.js';
import {
  BOOT_ERROR_MS,
  bootedAtMs,
  claimedNodes,
  refuseLiveRun,
  RestartLock,
  runsIn,
  startTimeMs,
  type LockParts,
  type RunRecord,
} from './restart-lock.js';
import { namesOf, stepsOf, stepText } from './restart-steps.js';
import { problemsText, stopCheck, type StopProblem } from './stop-safety.js';
import { takeSurvey, waitFor, type Survey } from './survey.js';

export interface RestartParts extends LockParts {
  readonly allowOutage: boolean;
  readonly fromStart: boolean;
  /** Runs the operator's command, and throws unless it succeeds. */
  readonly restart: (nodes: readonly NodeView[]) => Promise<void>;
}

/** A host or rack may stop as a whole, but only its `nodes` are due. */
interface Step {
  readonly whole: readonly NodeView[];
  readonly nodes: readonly NodeView[];
}

export interface RestartView {
  /** The steps that ran, or in a dry run those that would, with what they wait for now. */
  readonly steps: readonly {
    readonly name: string;
    readonly nodes: readonly string[];
    readonly problems?: readonly StopProblem[];
    readonly tookMs?: number;
  }[];
  /** Nodes that the run before this one had restarted. */
  readonly earlier: readonly string[];
  readonly skipped: readonly string[];
  readonly down: readonly string[];
}

/** How long a node may go on serving after its command has succeeded. */
const STOP_MS = 20_000;
/** A run that stopped longer ago probably had another purpose. */
const CONTINUE_MS = 24 * 3_600_000;

/** Restarts a cluster step by step, each time that no quorum is at risk. */
export class RollingRestart {
  readonly #parts: RestartParts;
  readonly #lock: RestartLock;
  readonly #previous: RunRecord | undefined;
  readonly #sinceMs: number;
  readonly #due: Set<NodeId>;
  /** The nodes at which the previous run stopped. They go first, even if it left them down. */
  readonly #unfinished: ReadonlySet<NodeId>;
  readonly #omitted: Pick<RestartView, 'earlier' | 'skipped'>;
  #survey: Survey;
  /** The boot counts of the current step's nodes before its command. */
  #boots = new Map<NodeId, number | undefined>();
  /** Whether the current step's command has begun, in any run, and has not succeeded. */
  #isPending: boolean;
  /** Whether the previous run's command may still stop the current step. */
  #inheritsClaim: boolean;

  /** @throws KvError KV_USAGE */
  constructor(parts: RestartParts, survey: Survey) {
    const { nodes } = survey.status;
    const previous = runsIn(survey).at(-1);
    this.#parts = parts;
    this.#survey = survey;
    const isStale =
      previous !== undefined &&
      survey.status.atMs - previous.sinceMs - previous.endMs > CONTINUE_MS;
    this.#previous = parts.fromStart || isStale ? undefined : previous;
    this.#isPending = this.#previous !== undefined && this.#previous.phase !== 'succeeded';
    this.#inheritsClaim = !parts.takeOver && claimedNodes(survey).size > 0;
    this.#sinceMs = this.#previous?.sinceMs ?? startTimeMs(survey);
    this.#lock = new RestartLock(parts, this.#sinceMs);
    const skipped = parts.skip.flatMap((name) => {
      const named = nodes.filter((node) => node.name === name || node.host === name);
      if (named.length === 0) throw unknownNode(name, namesOf(nodes));
      return named;
    });
    const wanted = nodes.filter((node) => !skipped.includes(node));
    const touched = previous && touchedBy(previous, survey);
    this.#unfinished = idsOf(wanted.filter((node) => touched?.includes(node)));
    const earlier = wanted.filter(
      (node) =>
        bootedAtMs(survey, node) > this.#sinceMs &&
        !(this.#isPending && this.#unfinished.has(node.nodeId)),
    );
    this.#due = idsOf(wanted.filter((node) => !earlier.includes(node)));
    this.#omitted = { earlier: namesOf(earlier), skipped: namesOf([...new Set(skipped)]) };
  }

  /** Lists the steps without changing anything. @throws KvError KV_RESTART_REFUSED */
  async preview(): Promise<RestartView> {
    refuseLiveRun(this.#survey, this.#parts);
    const last = runsIn(this.#survey).at(-1);
    const pid = last && this.#parts.commandOf(last.holder);
    if (pid !== undefined)
      await this.#parts.note(
        `taking over although the earlier command still runs as process ${pid}`,
      );
    const check = this.#check(last?.namespace.name);
    const steps = this.#steps().map((step) => ({ ...this.#named(step), problems: check(step) }));
    if (this.#previous !== undefined)
      await this.#parts.note(
        `continuing the restart of ${timeText(this.#sinceMs)}, with ${countOf(this.#omitted.earlier.length, 'node')} done; --from-start restarts all`,
      );
    else if (last !== undefined && !this.#parts.fromStart)
      await this.#parts.note(
        `starting afresh: the restart of ${timeText(last.sinceMs)} stopped more than a day ago`,
      );
    return this.#view(steps);
  }

  /** @throws KvError, ExitWith, or the signal's reason */
  async run(): Promise<RestartView> {
    const { clock, note, restart } = this.#parts;
    await this.preview();
    const done: RestartView['steps'][number][] = [];
    try {
      await this.#lock.acquire(this.#survey);
      const returned = [...this.#unfinished.difference(this.#due)];
      await this.#awaitReturn(new Map(returned.map((nodeId) => [nodeId, undefined])));
      for (;;) {
        const { step } = await waitFor(this.#parts, () => this.#claimNext());
        if (step === undefined) break;
        const named = this.#named(step);
        const startMs = clock.monotonicMs();
        const label = `[${done.length + 1}/${done.length + this.#steps().length}] ${named.name}`;
        await note(`${label}: restarting`);
        this.#boots = new Map(step.nodes.map((one) => [one.nodeId, one.report?.boot]));
        this.#isPending = true;
        await restart(step.nodes);
        this.#isPending = false;
        await this.#awaitReturn(this.#boots);
        this.#inheritsClaim = false;
        for (const { nodeId } of step.nodes) this.#due.delete(nodeId);
        const tookMs = Math.round(clock.monotonicMs() - startMs);
        done.push({ ...named, tookMs });
        await note(`${label}: back and caught up after ${formatDuration(tookMs)}`);
      }
      return await waitFor(this.#parts, () => this.#lock.drop().then(() => this.#view(done)));
    } catch (error) {
      const isInterrupted = this.#parts.signal.aborted || error instanceof ExitWith;
      const failure = await this.#stop(isInterrupted).catch(expected);
      if (failure instanceof KvError)
        await note(`could not release the lock, which expires by itself: ${failure.message}`);
      throw error;
    }
  }

  /** An interrupted command may go on remotely, and keeps its lease. A run without effect leaves no record. */
  async #stop(isInterrupted: boolean): Promise<undefined> {
    const { cluster } = this.#parts;
    // The first attempt may go to the node that has just stopped.
    const survey = await takeSurvey(cluster).catch(() => takeSurvey(cluster));
    const own = runsIn(survey).find(({ namespace }) => namespace.name === this.#lock.name);
    if (own === undefined) return;
    const hasBegun =
      own.step.some(({ report }) => report?.ready !== true) ||
      survey.status.nodes.some((node) => bootedAtMs(survey, node) > this.#sinceMs);
    const old = own.step.filter(
      ({ nodeId, report }) => report !== undefined && report.boot === this.#boots.get(nodeId),
    );
    const holds = this.#inheritsClaim || (isInterrupted && old.length > 0);
    const failed = old.some((node) => bootedAtMs(survey, node) > this.#sinceMs)
      ? 'failed-again'
      : 'failed';
    const phase = holds || this.#isPending || old.length > 0 ? failed : 'succeeded';
    const endMs = holds ? own.endMs : survey.status.atMs - this.#sinceMs;
    await (hasBegun || holds ? this.#lock.release({ ...own, endMs, phase }) : this.#lock.drop());
  }

  /** Claims the first step that is safe, or returns why none is. */
  async #claimNext(): Promise<{ readonly step?: Step } | string> {
    await this.#look();
    const all = this.#steps();
    const first = all.filter(({ nodes }) => nodes.some((one) => this.#unfinished.has(one.nodeId)));
    const steps = first.length > 0 ? first : all;
    if (steps[0] === undefined) return {};
    const obstacleOf = this.#obstacles();
    const safe = steps.find((step) => obstacleOf(step) === undefined);
    if (safe === undefined) {
      await this.#lock.keep(this.#survey, first.length === 0);
      return obstacleOf(steps[0]) ?? '';
    }
    await this.#lock.claim(this.#survey, safe.whole);
    // The claim took time, and a node may have failed or entered maintenance before it.
    await this.#look();
    const step = this.#steps().find(({ whole }) => whole[0]?.nodeId === safe.whole[0]?.nodeId);
    return step === undefined ? 'the nodes have changed' : (this.#obstacles()(step) ?? { step });
  }

  #obstacles(): (step: Step) => string | undefined {
    const check = this.#check(this.#lock.name);
    const down = downNodes(this.#survey);
    return (step) => {
      const problems = check(step).filter(({ permanent }) => !permanent);
      if (problems.length > 0)
        return `without ${this.#named(step).name}, ${problemsText(problems)}`;
      // Without its boot count, nothing would show that the node has restarted.
      const silent = step.nodes.find((node) => !node.report && !down.has(node.nodeId));
      return silent && `${silent.name} does not respond`;
    };
  }

  /** The returned function throws KV_RESTART_REFUSED for a step that can never be safe. */
  #check(ownLock: string | undefined): (step: Step) => readonly StopProblem[] {
    const { allowOutage, by } = this.#parts;
    const check = stopCheck(this.#survey, ownLock);
    return ({ whole }) => {
      const problems = check(whole);
      const lasting = problems.filter(({ permanent }) => permanent);
      if (lasting.length === 0 || allowOutage) return problems;
      const isDivisible = whole.every((node) => check([node]).every((one) => !one.permanent));
      const message = `${stepText(whole, by)} can never stop safely: ${problemsText(lasting)}`;
      const hints = [isDivisible ? '--by node' : [], '--allow-outage'].flat();
      throw new KvError('KV_RESTART_REFUSED', message, { hints });
    };
  }

  /** Waits until each node has another boot count than the given one, serves, and has its hints. */
  async #awaitReturn(boots: Map<NodeId, number | undefined>): Promise<void> {
    const { clock, timeoutMs } = this.#parts;
    const stopByMs = clock.monotonicMs() + Math.min(STOP_MS, timeoutMs / 2);
    await waitFor(this.#parts, async () => {
      const [about] = boots.keys();
      const survey = await this.#look(about);
      const faults = faultsOf(survey);
      const reasons: string[] = [];
      for (const node of survey.status.nodes.filter(({ nodeId }) => boots.has(nodeId))) {
        const { nodeId, name, report } = node;
        const isOld = report?.ready === true && report.boot === boots.get(nodeId);
        if (isOld && clock.monotonicMs() >= stopByMs)
          throw new KvError(
            'KV_RESTART_STOPPED',
            `the command succeeded, but ${name} did not restart`,
          );
        const reason = isOld ? 'has not restarted' : (faults.get(nodeId) ?? lagOf(survey, node));
        if (reason !== undefined) reasons.push(`${name} ${reason}`);
        else if (nodeId === about) boots.delete(nodeId);
      }
      if (reasons.length === 0 && boots.size > 0 && hidesHints(survey, faults))
        return `${countOf(boots.size, 'node')} may have hints to receive`;
      return reasons.length === 0 ? survey : namesText(reasons, { max: 3, separator: ', ' });
    });
  }

  async #look(about?: NodeId): Promise<Survey> {
    this.#survey = await takeSurvey(this.#parts.cluster, about);
    await this.#lock.keep(this.#survey);
    return this.#survey;
  }

  /** A node that is down stays due, and gets its step if it returns in time. */
  #steps(): readonly Step[] {
    const down = downNodes(this.#survey);
    const isDue = ({ nodeId }: NodeView): boolean =>
      this.#due.has(nodeId) && (!down.has(nodeId) || this.#unfinished.has(nodeId));
    return stepsOf(this.#survey.status.nodes, this.#parts.by)
      .map((whole) => ({ whole, nodes: whole.filter(isDue) }))
      .filter(({ nodes }) => nodes.length > 0);
  }

  #named({ nodes }: Step): RestartView['steps'][number] {
    return { name: stepText(nodes, this.#parts.by), nodes: namesOf(nodes) };
  }

  #view(steps: RestartView['steps']): RestartView {
    const listed = new Set(steps.flatMap(({ nodes }) => nodes));
    const due = this.#survey.status.nodes.filter(({ nodeId }) => this.#due.has(nodeId));
    return { steps, ...this.#omitted, down: namesOf(due).filter((name) => !listed.has(name)) };
  }
}

function idsOf(nodes: readonly NodeView[]): Set<NodeId> {
  return new Set(nodes.map(({ nodeId }) => nodeId));
}

/** Returns the nodes of a run's last step, without those that were down before the run began. */
function touchedBy({ step, sinceMs }: RunRecord, { status }: Survey): readonly NodeView[] {
  const sightings = status.nodes.flatMap((node) => [node, ...(node.report?.sightings ?? [])]);
  const runMs = status.atMs - sinceMs + BOOT_ERROR_MS;
  const old = sightings.filter(({ liveness, forMs }) => liveness === 'down' && forMs > runMs);
  const touched = step.filter((node) => old.every(({ nodeId }) => nodeId !== node.nodeId));
  return touched.length === 0 ? step : touched;
}
