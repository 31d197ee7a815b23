import { Args, Flags } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import { ERRORS } from '../../core/errors.js';
import { awayState, hintsByTarget, type TargetHints } from '../../core/views/hint-backlog.js';
import type { HintsAction } from '../../core/views/hint-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { countOf, namesText } from '../../stdx/wording.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { queryEach, missingExit, nodesNamed } from '../each-node.js';
import { missingWarnings, type Warning } from '../output/envelope.js';

const LABELS: Readonly<Record<HintsAction, string>> = {
  pause: 'paused',
  resume: 'resumed',
  replay: 'scheduled for replay',
  purge: 'purged',
};

/** Messages for actions that affected no hints. */
const NOTHING: Partial<Record<HintsAction, string>> = {
  pause: 'no hints are stored yet; replay of new hints is paused until you resume it',
  replay: 'no hints can be replayed now',
};

/** Selects hints by target node. */
export const TARGET_ARG = {
  node: Args.string({
    description: 'name or id of the node that missed writes [default: all nodes]',
    ignoreStdin: true,
  }),
};

/** Selects hints by the node that stores them. */
export const HOLDER_FLAG = {
  holder: Flags.string({ helpValue: 'NODE', summary: 'only hints stored on this node' }),
};

/** Sends the action to each holder and prints the results. */
export async function actOnHints(
  command: ClientCommand,
  action: HintsAction,
  {
    flags,
    target = '',
  }: {
    readonly flags: ConnectionFlags & { readonly holder?: string | undefined };
    readonly target?: string | undefined;
  },
): Promise<void> {
  const { status, responses, missing, held } = await command.withClient(flags, async (client) => {
    const view = await client.status({ about: target, complete: target === '' });
    if (target !== '') hintsOf(view, target);
    const holders = holdersOf(view, flags.holder, target);
    const names = holders.map(({ name }) => name);
    return {
      status: view,
      held: action === 'replay' ? heldHints(view, target, names) : NOTHING_HELD,
      ...(await queryEach({ among: holders, name: flags.holder }, ({ endpoint }) =>
        client.hints(endpoint, action, target),
      )),
    };
  });
  // A node counts all its hints. It may have stored more held ones since the status was read.
  const acted = responses.map(({ node, hints }) => ({
    node,
    hints: Math.min(hints, held.others.get(node) ?? hints),
  }));
  const hints = acted.reduce((sum, one) => sum + one.hints, 0);
  const isHeld = action === 'pause' || held.warnings.length > 0;
  const nothing = hints === 0 && isHeld ? NOTHING[action] : undefined;
  const on = namesText(acted.flatMap((one) => (one.hints === 0 ? [] : one.node)));
  await command.print({
    cluster: status.cluster,
    viewedFrom: status.viewedFrom,
    result: { action, target: target === '' ? undefined : target, hints, holders: acted },
    warnings: [...held.warnings, ...missingWarnings(missing)],
    partial: missing,
    exit:
      missingExit(missing) ?? (held.warnings.length > 0 ? ERRORS.KV_UNAVAILABLE.exit : undefined),
    text: () =>
      nothing !== undefined
        ? `${nothing}\n`
        : `${countOf(hints, 'hint')} ${LABELS[action]}${on === '' ? '' : ` on ${on}`}\n`,
  });
}

/**
 * Totals the hints for a node on one holder or all.
 * @throws KvError KV_USAGE for an unknown node name
 */
export async function hintsFor(
  client: KvClient,
  name: string,
  holder: string | undefined,
): Promise<Pick<TargetHints, 'count' | 'bytes'>> {
  const view = await client.status({ about: name, complete: false });
  const holders = holdersOf(view, holder, name).map((node) => node.name);
  const kept = (hintsOf(view, name)?.holders ?? []).filter(({ node }) => holders.includes(node));
  return {
    count: kept.reduce((sum, { count }) => sum + count, 0),
    bytes: kept.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

/** Returns the named holder, or else all nodes but a silent target, which has no hints for itself. */
function holdersOf(
  { nodes }: StatusView,
  holder: string | undefined,
  target: string,
): StatusView['nodes'] {
  if (holder !== undefined) return nodesNamed(nodes, holder);
  return nodes.filter(
    ({ name, nodeId, report }) => report !== undefined || (name !== target && nodeId !== target),
  );
}

/** Returns the hints stored for a node. @throws KvError KV_USAGE for an unknown node name */
function hintsOf(view: StatusView, name: string): TargetHints | undefined {
  const found = hintsByTarget(view).find((one) => one.target === name || one.nodeId === name);
  // A removed node has no status row but may still have hints.
  if (found === undefined) nodesNamed(view.nodes, name);
  return found;
}

/** Keeps only the hints for one node. @throws KvError KV_USAGE for an unknown node name */
export function onlyHintsFor(view: StatusView, name: string): StatusView {
  const nodeId = hintsOf(view, name)?.nodeId;
  const nodes = view.nodes.map(({ report, ...node }) => ({
    ...node,
    report: report && {
      ...report,
      hints: report.hints.filter(({ target }) => target === nodeId),
      unlisted: undefined,
    },
  }));
  return { ...view, nodes };
}

const NOTHING_HELD: HeldHints = { others: new Map(), warnings: [] };

/** Hints that a replay skips, with the reasons. */
interface HeldHints {
  /** For each holder of such hints, by name: how many of its hints the replay does send. */
  readonly others: ReadonlyMap<string, number>;
  readonly warnings: readonly Warning[];
}

/**
 * Finds the hints that a replay skips because they are paused or their target is not up. An empty
 * `target` means all nodes.
 */
export function heldHints(
  view: Pick<StatusView, 'nodes'>,
  target: string,
  holders: readonly string[],
): HeldHints {
  const queried = new Set(holders);
  const sent = new Map<string, number>();
  const holding = new Set<string>();
  const warnings: Warning[] = [];
  for (const hints of hintsByTarget(view)) {
    if (target !== '' && hints.target !== target && hints.nodeId !== target) continue;
    const away = awayState(view, hints);
    const held = hints.holders.filter(
      ({ node, count, state }) =>
        queried.has(node) &&
        count > 0 &&
        (state === 'paused' || (away !== '' && state === 'waiting')),
    );
    for (const one of hints.holders)
      if (held.includes(one)) holding.add(one.node);
      else sent.set(one.node, (sent.get(one.node) ?? 0) + one.count);
    const paused = held.flatMap(({ node, state }) => (state === 'paused' ? [node] : []));
    const print = (message: string): unknown => warnings.push({ code: 'KV_HINTS_HELD', message });
    const waiting = held.reduce((sum, one) => sum + (one.state === 'paused' ? 0 : one.count), 0);
    if (waiting > 0)
      print(
        `${hints.target} is ${away}: its ${countOf(waiting, 'hint')} will be replayed when it is back`,
      );
    const where = paused.length === hints.holders.length ? '' : ` on ${namesText(paused)}`;
    if (paused.length > 0)
      print(`hints for ${hints.target} are paused${where} until you resume them`);
  }
  return { others: new Map([...holding].map((node) => [node, sent.get(node) ?? 0])), warnings };
}
