import { setTimeout as sleep } from 'node:timers/promises';
import type { Interfaces } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { isInPlace } from '../../core/rebalance/in-place.js';
import { blockersOf } from '../../core/rebalance/plan-blockers.js';
import { idlePlanJob } from '../../wording/job-progress.js';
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
  TopologyChangeRequest,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { Printer } from '../base-command.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { confirmByName, confirmYes, type Confirmation } from '../confirm.js';
import { EXIT } from '../errors/exit-codes.js';
import type { JobWatch } from '../job/poll-job.js';
import { describedEndpoint } from '../member-endpoint.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { awaitVoters } from './await-voters.js';
import { followPlan, type EndedPlan } from './plan-follower.js';
import { changesText, waitingText } from './plan-text.js';
import { renderPlan } from './render-plan.js';
import type { planFlags } from './topology-flags.js';

/** What the steps of a command that changes the ring share. */
export interface PlanSession extends JobWatch {
  /** Changes go to the node that supplied this description. */
  readonly described: DescribeView;
  readonly printer: Printer;
}

/** The flags that say how far a change goes, and that confirm it in advance. */
export interface PlanFlags extends Interfaces.InferredFlags<ReturnType<typeof planFlags>> {
  readonly stage?: boolean;
  readonly yes?: boolean;
  readonly confirm?: string | undefined;
}

/** A requested ring change and its options. */
export interface PlanRequest {
  readonly change: TopologyChange;
  readonly flags: PlanFlags;
  readonly decisions?: DcDecisions | undefined;
  /** The flags to suggest if a decision is missing. The default is `--accept-link`. */
  readonly decisionHints?: readonly string[] | undefined;
  /** The only changes that may start. The default is those of the preview. */
  readonly expected?: readonly string[] | undefined;
  /** What to say if an earlier command has made the change. */
  readonly already?: string | undefined;
  /** The name that the user must type. Without one, the answer is yes or no. */
  readonly confirmation?: Pick<Confirmation, 'name' | 'what'>;
}

/**
 * Runs `use` on a described cluster.
 * @throws KvError, Interrupted
 */
export async function withPlan<T>(
  command: ClientCommand,
  flags: ConnectionFlags,
  use: (session: PlanSession) => Promise<T>,
): Promise<T> {
  return await command.withClient(flags, async (client, signal) => {
    const described = await client.describe();
    return await use({ command, flags, client, signal, printer: command, described });
  });
}

/** Asks for agreement, unless `--yes` gives it. @throws KvError KV_NOT_CONFIRMED */
export function askYes(
  printer: Printer,
  what: string,
  flags: Partial<Pick<PlanFlags, 'yes' | 'no-input'>>,
): Promise<void> {
  return confirmYes({
    what,
    given: flags.yes === true,
    interactive: printer.mayPrompt({ 'no-input': false, ...flags }),
  });
}

/** @throws KvError KV_NOT_CONFIRMED */
function confirm(printer: Printer, { flags, confirmation }: PlanRequest): Promise<void> {
  if (confirmation === undefined)
    return askYes(printer, flags.stage ? 'Stage this change' : 'Start this plan', flags);
  const interactive = printer.mayPrompt(flags);
  return confirmByName({ ...confirmation, given: flags.confirm, interactive });
}

/**
 * Sends the change to one node. Does not fail over, because an unanswered change may have been
 * applied.
 */
export async function changeTopology(
  { client, described: known }: { readonly client: KvClient; readonly described?: DescribeView },
  change: TopologyChange,
  how: Partial<Omit<TopologyChangeRequest, 'change'>> = {},
): Promise<TopologyView> {
  const described = known ?? (await client.describe());
  const request = { change, checks: 'strict', commit: false, dryRun: false, ...how } as const;
  return await client.askNode(describedEndpoint(described), (node, ms) =>
    node.changeTopology(request, ms),
  );
}

/** Previews, confirms, starts and watches a change. `--dry-run`, `--stage` and `--detach` stop earlier. */
export async function carryOut(session: PlanSession, request: PlanRequest): Promise<void> {
  const { printer, signal } = session;
  const { change, flags, decisions } = request;
  const { checks, stage = false, 'dry-run': dryRun } = flags;
  const how = { checks, commit: !stage, decisions: decisions ?? {} };
  const preview = (): Promise<TopologyView> =>
    changeTopology(session, change, { ...how, dryRun: true });
  // The new nodes of a machine may have the names of the old ones.
  const mayBeInPlace = isInPlace(change) || change.action === 'replace-host';
  const shown = await (mayBeInPlace ? settled(preview, fails('dead'), signal) : preview());
  if (shown.repeats !== undefined) {
    await repeatPlan(session, shown, request);
    return;
  }
  const found = shown.preview?.checks ?? [];
  const blockers = blockersOf(found, checks);
  const hints = blockers.length === 0 ? [] : workarounds(found, request);
  repeatWarnings(printer, found);
  if (dryRun) {
    await printDryRun(printer, shown, { checks, next: hints });
    return;
  }
  if (!printer.wantsJson)
    await printer.note(
      renderPlan(shown, { checks, next: [], isTried: true }, printer.noteOptions).trimEnd(),
    );
  if (blockers.length > 0 && !stage) throw refusal(blockers, hints);
  await printer.confirmPlan(() => confirm(printer, request));
  if (mayBeInPlace && !stage) {
    // The new node becomes a member first, so that the checks cover its disk and its release.
    await changeTopology(session, change, { checks });
    await settled(preview, fails('dead', 'up'), signal);
  }
  const expected = stage
    ? undefined
    : (request.expected ?? shown.plan?.changes.map(({ text }) => text));
  const view = await changeTopology(session, change, { ...how, expected });
  // A commit that follows at once must find the new node up.
  if (mayBeInPlace && stage && view.plan === undefined)
    await settled(preview, joinerIsSilent, signal);
  if (view.repeats !== undefined) await repeatPlan(session, view, request);
  else if (stage || flags.detach) await printUnwatched(printer, view, flags);
  else await attach(session, view);
}

/**
 * Watches a plan until it finishes, printing progress to standard error. Ctrl-C detaches.
 * @throws KvError, Interrupted
 */
export async function watchPlan(session: PlanSession, plan: PlanSummary): Promise<void> {
  const end = await followPlan(session, plan);
  await awaitVoters(session);
  await printEnd(session.printer, end);
}

/** Prints a plan's outcome. A cancelled plan exits with 1 unless this command cancelled it. */
export async function printEnd(
  printer: Printer,
  { end, job, changes, cluster, ...at }: EndedPlan,
  cancelledExit: number = EXIT.cancelled,
): Promise<void> {
  const joiners = changes.filter(({ kind }) => kind === 'join' || kind === 'replace');
  const names = joiners.map(({ node }) => node).join(' ');
  const progress = idlePlanJob(job, end, changesText(changes));
  await printer.print({
    cluster,
    viewedFrom: at.viewedFrom,
    result: { dryRun: false, job, end, epoch: at.epoch, changes, progress },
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
function repeatWarnings(printer: Printer, checks: readonly PlanCheck[]): void {
  for (const { code } of printer.wantsJson || printer.quiet ? checks : []) {
    const messages = checks.filter((one) => one.code === code).map(({ message }) => message);
    if (code !== undefined) printer.warnOnce({ code, message: messages.join('; ') });
  }
}

/** Continues a command that an earlier one has started or finished. */
export async function repeatPlan(
  session: PlanSession,
  view: TopologyView,
  { change, flags, already = 'done' }: PlanRequest,
): Promise<void> {
  const { printer } = session;
  const { checks, detach, 'dry-run': dryRun } = flags;
  const plan = view.repeats === 'running' ? view.plan : undefined;
  if (plan !== undefined && !dryRun && !detach) {
    await printer.note(
      `Plan ${jobOf(plan)} is already running. Ctrl-C detaches; the plan continues.`,
    );
    await watchPlan(session, plan);
    return;
  }
  const done = cleanText('dc' in change ? `${change.dc} ${ALREADY[change.action]}` : already);
  await printer.print({
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: { dryRun, ...(dryRun && { ready: true }), changed: false, ...topologyResult(view) },
    text: (options) =>
      plan === undefined
        ? `${done}: nothing was changed\n`
        : renderPlan(view, { checks, next: [`kv job watch ${jobOf(plan)}`] }, options),
  });
}

async function printDryRun(
  printer: Printer,
  view: TopologyView,
  { checks, next }: { readonly checks: PlanChecks; readonly next: readonly string[] },
): Promise<void> {
  const isBlocked = blockersOf(view.preview?.checks ?? [], checks).length > 0;
  const verdict = isBlocked
    ? 'Not ready: the plan would be refused (exit 6).'
    : 'Ready: nothing was changed.';
  await printer.print({
    cluster: view.cluster,
    viewedFrom: view.viewedFrom,
    result: { dryRun: true, ready: !isBlocked, ...triedResult(view) },
    exit: isBlocked ? REFUSED_EXIT : undefined,
    text: (options) => `${renderPlan(view, { checks, next, isTried: true }, options)}${verdict}\n`,
  });
}

/** Prints the state after a change that is only staged, or whose plan is not watched. */
async function printUnwatched(
  printer: Printer,
  view: TopologyView,
  { stage, checks }: PlanFlags,
): Promise<void> {
  const { cluster, viewedFrom, plan, staged, preview } = view;
  const text = (options: RenderOptions): string => {
    if (stage) {
      const next = ['kv cluster plan', commitCommand(preview?.checks ?? [], checks) ?? []].flat();
      return printer.quiet
        ? ''
        : document([`${waitingText(staged)}.`, ...adviceLines(next, options)]);
    }
    if (plan === undefined) return 'The plan started and has already ended.\n';
    return document([
      `Plan ${jobOf(plan)} ${startedText(plan)}: ${changesText(plan.changes)}.`,
      ...adviceLines([`kv job watch ${jobOf(plan)}`], options),
    ]);
  };
  const result = { dryRun: false, ...topologyResult(view) };
  await printer.print({ cluster, viewedFrom, result, text });
}

async function attach(session: PlanSession, { plan }: TopologyView): Promise<void> {
  if (plan === undefined)
    throw new KvError('KV_NOT_A_KV_NODE', 'the node did not start a plan', {
      hints: ['kv cluster plan', 'kv job list'],
    });
  await session.printer.note(
    `Plan ${jobOf(plan)} ${startedText(plan)}. Ctrl-C detaches; the plan continues.`,
  );
  await watchPlan(session, plan);
}

/** Long enough for gossip to notice that a node has gone or come. */
const SETTLE = { tries: 30, everyMs: 500 };

type UnsettledTest = (preview: PlanPreview) => boolean;

/** Repeats a preview while it waits for gossip, and returns the last one. */
async function settled(
  preview: () => Promise<TopologyView>,
  isUnsettled: UnsettledTest,
  signal: AbortSignal,
): Promise<TopologyView> {
  for (let left = SETTLE.tries; ; left--) {
    const view = await preview();
    if (view.preview === undefined || !isUnsettled(view.preview) || left === 0) return view;
    await sleep(SETTLE.everyMs, undefined, { signal });
  }
}

function fails(...names: readonly PlanCheck['name'][]): UnsettledTest {
  return ({ checks }) => checks.some(({ name, passed }) => names.includes(name) && !passed);
}

function joinerIsSilent({ nodes }: PlanPreview): boolean {
  return nodes.some(
    (one) => one.membership === 'joining' && (one.liveness !== 'up' || one.loadBytes === undefined),
  );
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
