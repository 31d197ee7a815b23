import { Args, Flags } from '@oclif/core';
import type { KvClient } from '../client/client.js';
import type { HintsAction } from '../core/views/hint-views.js';
import { hintsByTarget, type TargetHints } from '../core/views/hint-backlog.js';
import type { StatusView } from '../core/views/status-views.js';
import { ClientCommand, type ConnectionFlags } from './client-command.js';
import { askEach, missingExit, nodesNamed } from './each-node.js';
import { missingWarnings, type Warning } from './envelope.js';

const WORDS: Readonly<Record<HintsAction, string>> = {
  pause: 'paused',
  resume: 'resumed',
  replay: 'to be replayed now',
  purge: 'purged',
};

/** What is said where there are none. */
const NOTHING: Partial<Record<HintsAction, string>> = {
  pause: 'nothing is kept yet; what is from now on is paused until it is resumed',
  replay: 'nothing is sent now',
};

/** The node whose hints are meant. */
export const TARGET_ARG = {
  node: Args.string({
    description: 'name or id of the node that missed writes; all of them, if absent',
    ignoreStdin: true,
  }),
};

/** Whose hints are meant, when not those of all. */
export const HOLDER_FLAG = {
  holder: Flags.string({ helpValue: 'NODE', summary: 'only the hints that this node keeps' }),
};

/** A command that has every holder do something with its hints. */
export abstract class HintsCommand extends ClientCommand {
  /** Asks the holders one after the other, and prints what they did. */
  protected async act(
    action: HintsAction,
    {
      flags,
      target = '',
    }: {
      readonly flags: ConnectionFlags & { readonly holder?: string | undefined };
      readonly target?: string | undefined;
    },
  ): Promise<void> {
    const { status, answers, missing, held } = await this.withClient(flags, async (client) => {
      const view = await client.status();
      if (target !== '') hintsOf(view, target);
      const holders = holdersOf(view, flags.holder);
      const names = holders.map(({ name }) => name);
      return {
        status: view,
        held: action === 'replay' ? heldHints(view, target, names) : NOTHING_HELD,
        ...(await askEach({ among: holders, name: flags.holder }, ({ endpoint }) =>
          client.hints(endpoint, action, target),
        )),
      };
    });
    const acted = answers.map(({ node, hints }) => ({
      node,
      hints: Math.max(0, hints - (held.on.get(node) ?? 0)),
    }));
    const hints = acted.reduce((sum, one) => sum + one.hints, 0);
    const isHeld = action === 'pause' || held.warnings.length > 0;
    const nothing = hints === 0 && isHeld ? NOTHING[action] : undefined;
    const on = acted.flatMap((one) => (one.hints === 0 ? [] : one.node)).join(' ');
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { action, target: target === '' ? undefined : target, hints, holders: acted },
      warnings: [...held.warnings, ...missingWarnings(missing)],
      partial: missing,
      exit: missingExit(missing),
      text: () =>
        nothing !== undefined
          ? `${nothing}\n`
          : `${hints === 1 ? '1 hint' : `${hints} hints`} ${WORDS[action]}${on === '' ? '' : ` on ${on}`}\n`,
    });
  }

  /** How much is kept for a node, by all or by one holder. @throws KvError KV_USAGE when no node has one of the names */
  protected async hintsFor(
    client: KvClient,
    name: string,
    holder: string | undefined,
  ): Promise<Pick<TargetHints, 'count' | 'bytes'>> {
    const view = await client.status();
    const holders = holdersOf(view, holder).map((node) => node.name);
    const kept = (hintsOf(view, name)?.holders ?? []).filter(({ node }) => holders.includes(node));
    return {
      count: kept.reduce((sum, { count }) => sum + count, 0),
      bytes: kept.reduce((sum, { bytes }) => sum + bytes, 0),
    };
  }
}

/** The nodes that may keep hints: those that answered, or the one that is named. */
function holdersOf({ nodes }: StatusView, holder: string | undefined): StatusView['nodes'] {
  const named = nodesNamed(nodes, holder);
  return holder === undefined ? named.filter(({ report }) => report !== undefined) : named;
}

/** What is kept for a node. @throws KvError KV_USAGE when no node has that name */
function hintsOf(view: StatusView, name: string): TargetHints | undefined {
  const found = hintsByTarget(view).find((one) => one.target === name || one.nodeId === name);
  // Of a node that was removed there is no row, but there may be hints.
  if (found === undefined) nodesNamed(view.nodes, name);
  return found;
}

const NOTHING_HELD: HeldHints = { on: new Map(), warnings: [] };

/** Hints that a replay leaves where they are, and why. */
interface HeldHints {
  /** How many, by the name of the node that keeps them. */
  readonly on: ReadonlyMap<string, number>;
  readonly warnings: readonly Warning[];
}

/** What a replay for a node, or for all with '', does not send now: hints that are paused, and those for a node that is not up. */
export function heldHints(
  view: Pick<StatusView, 'nodes'>,
  target: string,
  holders: readonly string[],
): HeldHints {
  const on = new Map<string, number>();
  const warnings: Warning[] = [];
  for (const hints of hintsByTarget(view)) {
    if (target !== '' && hints.target !== target && hints.nodeId !== target) continue;
    const away = awayState(view, hints);
    const held = hints.holders.filter(
      ({ node, count, state }) =>
        holders.includes(node) &&
        count > 0 &&
        (state === 'paused' || (away !== '' && state === 'waiting')),
    );
    for (const { node, count } of held) on.set(node, (on.get(node) ?? 0) + count);
    const paused = held.flatMap(({ node, state }) => (state === 'paused' ? [node] : []));
    const say = (message: string): unknown => warnings.push({ code: 'KV_HINTS_HELD', message });
    if (held.length > paused.length)
      say(`${hints.target} is ${away}: its hints are sent when it is back`);
    const where = paused.length === hints.holders.length ? '' : ` on ${paused.join(' ')}`;
    if (paused.length > 0)
      say(`the hints for ${hints.target} are paused${where}, until they are resumed`);
  }
  return { on, warnings };
}

/** `down` or `suspect`; empty for a node that is up, and for one that has no place any more: its successors are sent its hints. */
function awayState({ nodes }: Pick<StatusView, 'nodes'>, { nodeId }: TargetHints): string {
  const liveness = nodes.find((node) => node.nodeId === nodeId)?.liveness ?? 'up';
  return liveness === 'up' ? '' : liveness;
}
