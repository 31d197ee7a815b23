import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { waitsForUpgrade } from '../../core/features.js';
import { isInPlace } from '../../core/rebalance/in-place.js';
import { blockersOf, unasked } from '../../core/rebalance/plan-blockers.js';
import { commitCommand, needsDecision, strictestPassingChecks } from '../../wording/plan-text.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type {
  DcChange,
  DcDecisions,
  PlanSummary,
  PlanCheck,
  PlanChecks,
  PlanPreview,
  PlanView,
  TopologyChange,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { ClientCommand, type ConnectionFlags } from '../client-command.js';
import { confirmYes, hasUser } from '../confirm.js';
import { EXIT, Interrupted } from '../errors/exit-codes.js';
import { describedEndpoint, MemberCaller } from '../member-caller.js';
import { adviceLines, document } from '../output/lines.js';
import { cleanText } from '../output/show-key.js';
import { followPlan, type EndedPlan } from './plan-follower.js';
import { PlanProgressPrinter } from './plan-progress-printer.js';
import { changesText, waitingText } from './plan-text.js';
import { renderPlan } from './render-plan.js';

/** A client and a cluster description. Changes go to the node that supplied the description. */
export interface Described {
  readonly client: KvClient;
  readonly described: DescribeView;
}

/** A requested ring change and its options. */
export interface PlanRequest {
  readonly change: TopologyChange;
  readonly checks: PlanChecks;
  /** Stage the change without starting it. */
  readonly stage: boolean;
  readonly dryRun: boolean;
  readonly detach: boolean;
  readonly decisions?: DcDecisions | undefined;
  /** The flags to suggest if a decision is missing. The default is `--accept-link`. */
  readonly decisionHints?: readonly string[] | undefined;
  /** The only changes that may start. The default is those of the preview. */
  readonly expected?: readonly string[] | undefined;
  /** What to say if an earlier command has made the change. */
  readonly already?: string | undefined;
  /** The command line confirms the plan, as in a script. */
  readonly isConfirmed?: boolean | undefined;
  /** Asks the user to confirm the previewed plan. @throws KvError KV_NOT_CONFIRMED */
  readonly confirm: () => Promise<void>;
}

/**
 * A command that previews a ring change, submits it to one node and watches the plan until it
 * finishes.
 */
export abstract class TopologyCommand extends ClientCommand {
  protected override readonly writes: boolean = true;
  /** Id of the watched plan, which continues if the user detaches. */
  #followed: string | undefined;

  /**
   * Adds a note that the plan continues when Ctrl-C interrupts a watch.
   * @throws KvError, Interrupted
   */
  override async withClient<T>(
    flags: ConnectionFlags,
    use: (client: KvClient, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    try {
      return await super.withClient(flags, use);
    } catch (error) {
      const isDetached = error instanceof Interrupted && error.outcome === undefined;
      if (!isDetached || this.#followed === undefined) throw error;
      const next = adviceLines([`kv job watch ${this.#followed}`], this.noteOptions);
      await this.note(['Detached; the plan continues.', ...next].join('\n'));
      throw new Interrupted('');
    }
  }

  /** Whether prompting is allowed. */
  protected interactive(flags: { readonly 'no-input': boolean }): boolean {
    return hasUser() && !flags['no-input'] && !this.wantsJson;
  }

  /** Asks for agreement, unless `--yes` gives it. @throws KvError KV_NOT_CONFIRMED */
  protected askYes(what: string, flags: Record<'yes' | 'no-input', boolean>): Promise<void> {
    return confirmYes({ what, given: flags.yes, interactive: this.interactive(flags) });
  }

  protected async describe(client: KvClient): Promise<Described> {
    return { client, described: await client.describe() };
  }

  /**
   * Sends the change to one node. Does not fail over, because an unanswered change may have been
   * applied.
   */
  protected async change(
    { client, described }: Described,
    change: TopologyChange,
    how: {
      readonly checks?: PlanChecks;
      readonly commit?: boolean;
      readonly dryRun?: boolean;
      readonly expected?: readonly string[] | undefined;
      readonly decisions?: DcDecisions | undefined;
    } = {},
  ): Promise<TopologyView> {
    const request = { change, checks: 'strict', commit: false, dryRun: false, ...how } as const;
    try {
      return await client.askNode(describedEndpoint(described), (node, ms) =>
        node.changeTopology(request, ms),
      );
    } catch (error) {
      const reason = error instanceof KvError ? error.reason : undefined;
      const isOlder =
        ('host' in change && reason === 'lacks-hosts') ||
        (isInPlace(change) && reason === 'lacks-in-place') ||
        reason === 'unknown-action';
      throw isOlder ? waitsForUpgrade([described.name]) : error;
    }
  }

  /**
   * Previews, confirms, starts and watches a change. `dryRun`, `stage` and `detach` stop earlier.
   */
  protected async carryOut(
    described: Described,
    request: PlanRequest,
    signal: AbortSignal,
  ): Promise<void> {
    const { change, checks, stage, dryRun, decisions } = request;
    const asks =
      decisions !== undefined ||
      change.action === 'add-dc' ||
      !(dryRun || request.isConfirmed === true);
    const how = { checks, commit: !stage, decisions: asks ? (decisions ?? {}) : undefined };
    const preview = (): Promise<TopologyView> =>
      this.change(described, change, { ...how, dryRun: true });
    const tried = await (isInPlace(change) ? settled(preview, fails('dead'), signal) : preview());
    const shown = asks ? tried : withWarnings(tried);
    if (shown.repeats !== undefined) {
      await this.repeat(described, { view: shown, request }, signal);
      return;
    }
    // An older node would ignore the decisions, and copy a namespace that is to be kept.
    if (decisions !== undefined && shown.preview?.namespaces === undefined)
      throw waitsForUpgrade([described.described.name]);
    const found = shown.preview?.checks ?? [];
    const blockers = blockersOf(found, checks);
    const hints = blockers.length === 0 ? [] : workarounds(found, request);
    this.#repeatWarnings(found);
    if (dryRun) {
      await this.#printDryRun(shown, { checks, isBlocked: blockers.length > 0, next: hints });
      return;
    }
    if (!this.wantsJson)
      await this.note(
        renderPlan(shown, { checks, next: [], isTried: true }, this.noteOptions).trimEnd(),
      );
    if (blockers.length > 0 && !stage) throw refusal(blockers, hints);
    await request.confirm();
    if (isInPlace(change) && !stage) {
      // The new node becomes a member first, so that the checks cover its disk and its release.
      await this.change(described, change, { checks });
      await settled(preview, fails('dead', 'up'), signal);
    }
    const expected = stage
      ? undefined
      : (request.expected ?? shown.plan?.changes.map(({ text }) => text));
    const view = await this.change(described, change, { ...how, expected });
    // A commit that follows at once must find the new node up.
    if (change.action === 'replace' && isInPlace(change) && stage && view.plan === undefined)
      await settled(preview, joinerIsSilent(change), signal);
    if (view.repeats !== undefined) await this.repeat(described, { view, request }, signal);
    else if (stage) await this.#printStaged(view, checks);
    else if (request.detach) await this.#printDetached(view);
    else await this.#attach(described, view, signal);
  }

  /**
   * Watches a plan until it finishes, printing progress to standard error. Ctrl-C detaches.
   * @throws KvError, Interrupted
   */
  protected async follow(
    described: Described,
    plan: PlanSummary,
    signal: AbortSignal,
  ): Promise<void> {
    const caller = new MemberCaller(described.client, described.described);
    const printer = new PlanProgressPrinter({
      format: this.format,
      quiet: this.quiet,
      renderOptions: () => this.noteOptions,
      output: this.output,
    });
    this.#followed = jobOf(plan);
    try {
      const end = await followPlan(caller, plan, {
        seen: (view) => printer.print(view),
        interrupted: async (by) => {
          await printer.end();
          await this.note(
            `Plan ${jobOf(plan)} is interrupted by ${jobOf(by)} (${changesText(by.changes)}), and resumes afterwards.`,
          );
        },
        lost: async (error) => {
          // Clear the progress first, or the next redraw would erase this note.
          await printer.end();
          await this.note(`${error.message}; retrying while the plan continues`);
        },
        signal,
      });
      await printer.end();
      await this.printEnd(end);
    } catch (error) {
      // Leave the last frame on screen after a detach.
      if (!signal.aborted) await printer.end();
      throw error;
    }
  }

  /** Prints a plan's outcome. A cancelled plan exits with 1 unless this command cancelled it. */
  protected async printEnd(
    { end, job, changes, cluster, ...at }: EndedPlan,
    cancelledExit: number = EXIT.cancelled,
  ): Promise<void> {
    const joiners = changes.filter(({ kind }) => kind === 'join' || kind === 'replace');
    const names = joiners.map(({ node }) => node).join(' ');
    await this.print({
      cluster,
      viewedFrom: at.viewedFrom,
      result: { dryRun: false, job, end, epoch: at.epoch, changes },
      exit: end === 'done' ? undefined : cancelledExit,
      text: ({ paint }) => {
        if (end === 'done') return `${paint('ok', 'Done')} ${job}: ${changesText(changes)}\n`;
        const again =
          names === '' ? '' : `  to retry, start ${names} with --join and an empty directory\n`;
        return `${paint('warn', 'Cancelled')} ${job}: the ring is unchanged\n${again}`;
      },
    });
  }

  /** The printed plan has these warnings, but JSON and --quiet do not show it. */
  #repeatWarnings(checks: readonly PlanCheck[]): void {
    for (const { code } of this.wantsJson || this.quiet ? checks : []) {
      const messages = checks.filter((one) => one.code === code).map(({ message }) => message);
      if (code !== undefined) this.warnOnce({ code, message: messages.join('; ') });
    }
  }

  /** Continues a command that an earlier one has started or finished. */
  protected async repeat(
    described: Described,
    { view, request }: { readonly view: TopologyView; readonly request: PlanRequest },
    signal: AbortSignal,
  ): Promise<void> {
    const { change, checks, dryRun, detach, already = 'done' } = request;
    const plan = view.repeats === 'running' ? view.plan : undefined;
    if (plan !== undefined && !dryRun && !detach) {
      await this.note(
        `Plan ${jobOf(plan)} is already running. Ctrl-C detaches; the plan continues.`,
      );
      await this.follow(described, plan, signal);
      return;
    }
    const done = cleanText('dc' in change ? `${change.dc} ${ALREADY[change.action]}` : already);
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { dryRun, ...(dryRun && { ready: true }), changed: false, ...topologyResult(view) },
      text: (options) =>
        plan === undefined
          ? `${done}: nothing was changed\n`
          : renderPlan(view, { checks, next: [`kv job watch ${jobOf(plan)}`] }, options),
    });
  }

  async #printDryRun(
    view: TopologyView,
    {
      checks,
      isBlocked,
      next,
    }: {
      readonly checks: PlanChecks;
      readonly isBlocked: boolean;
      readonly next: readonly string[];
    },
  ): Promise<void> {
    const verdict = isBlocked
      ? 'Not ready: the plan would be refused (exit 6).'
      : 'Ready: nothing was changed.';
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { dryRun: true, ready: !isBlocked, ...triedResult(view) },
      exit: isBlocked ? REFUSED_EXIT : undefined,
      text: (options) =>
        `${renderPlan(view, { checks, next, isTried: true }, options)}${verdict}\n`,
    });
  }

  async #printStaged(view: TopologyView, checks: PlanChecks): Promise<void> {
    const commit = commitCommand(view.preview?.checks ?? [], checks);
    const next = ['kv cluster plan', ...(commit === undefined ? [] : [commit])];
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { dryRun: false, ...topologyResult(view) },
      text: (options) =>
        this.quiet ? '' : document([`${waitingText(view.staged)}.`, ...adviceLines(next, options)]),
    });
  }

  async #printDetached(view: TopologyView): Promise<void> {
    const { plan } = view;
    await this.print({
      cluster: view.cluster,
      viewedFrom: view.viewedFrom,
      result: { dryRun: false, ...topologyResult(view) },
      text: (options) => {
        if (plan === undefined) return 'The plan started and has already ended.\n';
        return document([
          `Plan ${jobOf(plan)} ${startedText(plan)}: ${changesText(plan.changes)}.`,
          ...adviceLines([`kv job watch ${jobOf(plan)}`], options),
        ]);
      },
    });
  }

  async #attach(described: Described, { plan }: TopologyView, signal: AbortSignal): Promise<void> {
    if (plan === undefined)
      throw new KvError('KV_NOT_A_KV_NODE', 'the node did not start a plan', {
        hints: ['kv cluster plan', 'kv job list'],
      });
    await this.note(
      `Plan ${jobOf(plan)} ${startedText(plan)}. Ctrl-C detaches; the plan continues.`,
    );
    await this.follow(described, plan, signal);
  }
}

/** Long enough for gossip to notice that a node has gone or come. */
const SETTLE = { tries: 30, everyMs: 500 };

type Unsettled = (preview: PlanPreview) => boolean;

/** Repeats a preview while it waits for gossip, and returns the last one. */
async function settled(
  preview: () => Promise<TopologyView>,
  isUnsettled: Unsettled,
  signal: AbortSignal,
): Promise<TopologyView> {
  for (let left = SETTLE.tries; ; left--) {
    const view = await preview();
    if (view.preview === undefined || !isUnsettled(view.preview) || left === 0) return view;
    await sleep(SETTLE.everyMs, undefined, { signal });
  }
}

function fails(...names: readonly PlanCheck['name'][]): Unsettled {
  return ({ checks }) => checks.some(({ name, passed }) => names.includes(name) && !passed);
}

function joinerIsSilent({ by }: { readonly by: string }): Unsettled {
  return ({ nodes }) =>
    nodes.some((one) => one.node === by && (one.liveness !== 'up' || one.loadBytes === undefined));
}

/** A plan is never final when it starts, so the command has forgotten a node in a running one. */
function startedText({ isFinal }: PlanView): string {
  return isFinal === true ? 'proceeds without the forgotten nodes' : 'started';
}

const ALREADY: Readonly<Record<DcChange['action'], string>> = {
  'add-dc': 'is already in the cluster, and none of its nodes is waiting to join',
  'retire-dc': 'has already left the cluster',
  'abandon-dc': 'has already left the cluster',
};

/** Same as KV_PLAN_REFUSED. */
const REFUSED_EXIT = 6;

/** Shows a plan as a script would start it: a missing decision is only a warning. */
export function withWarnings({ preview, ...view }: TopologyView): TopologyView {
  return { ...view, preview: preview && { ...preview, checks: unasked(preview.checks) } };
}

/** Builds the JSON result for staged and running changes, adding the plan's job id. */
export function topologyResult({ epoch, staged, plan, preview, ended }: TopologyView): object {
  return { epoch, staged, plan: plan && { job: jobOf(plan), ...plan }, preview, ended };
}

/** Builds the JSON result for a dry run, which has no plan id or step. */
function triedResult(view: TopologyView): object {
  const { epoch, staged, plan, preview, ended } = view;
  return { epoch, staged: plan?.changes ?? staged, plan: undefined, preview, ended };
}

function refusal(blockers: readonly PlanCheck[], hints: readonly string[]): KvError {
  const reasons = blockers.map(({ message }) => message).join('; ');
  return new KvError('KV_PLAN_REFUSED', `the plan was not started: ${reasons}`, { hints });
}

/** Suggests the missing decision, or else a strictness that would allow the plan. */
function workarounds(
  found: readonly PlanCheck[],
  { change, decisionHints = ['--accept-link'] }: PlanRequest,
): readonly string[] {
  if (needsDecision(found)) return decisionHints;
  const passingChecks = strictestPassingChecks(found);
  const losesCopy = found.some(({ name, passed }) => name === 'copies' && !passed);
  const first = losesCopy && change.action === 'remove' ? 'kv help node replace' : 'kv status';
  return [first, ...(passingChecks === undefined ? [] : [`--checks ${passingChecks}`])];
}
