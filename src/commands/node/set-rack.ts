import { Args, Flags } from '@oclif/core';
import type { CommandResult } from '../../cli/base-command.js';
import { ClientCommand } from '../../cli/client-command.js';
import { carryOut, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, stageFlag, YES_FLAG } from '../../cli/rebalance/topology-flags.js';
import { changeLines, type SettingTexts } from '../../cli/setting-change.js';
import { badUsage, KvError } from '../../core/errors.js';
import { isName, NAME_RULE } from '../../core/metadata/names.js';
import type { NodeView } from '../../core/views/node-views.js';
import { namesText } from '../../stdx/wording.js';

/** Changes the racks of nodes that hold data. */
export default class NodeSetRack extends ClientCommand {
  static override readonly summary = 'put nodes in other racks, and move replicas to match';

  static override readonly description = `Once a cluster holds data, a node's --rack no longer changes its rack. This command does: it shows the plan, asks for confirmation, then starts and watches it. Nodes keep serving and need no restart. Ctrl-C detaches.

Change all nodes in one plan: replicas spread over racks, so a node that is alone in a new rack can receive every key. Give each node the same --rack, before or afterwards.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n1,n4=zone-a n2,n5=zone-b n3,n6=zone-c --dry-run',
    '<%= config.bin %> <%= command.id %> --as-started --yes',
  ];

  static override readonly args = {
    change: Args.string({
      description: 'NODE=RACK, or NODE,NODE=RACK',
      ignoreStdin: true,
      multiple: true,
    }),
  };

  static override readonly flags = {
    'as-started': Flags.boolean({
      summary: 'put every node in the --rack that it was started with',
    }),
    ...planFlags(),
    ...stageFlag(),
    ...YES_FLAG,
  };

  protected override readonly writes = true;
  #previous: { readonly racks: SettingTexts } | undefined;

  /** Adds the former racks to the result, however the plan ends. */
  override print(facts: CommandResult): Promise<void> {
    return super.print({ ...facts, result: { ...facts.result, previous: this.#previous } });
  }

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeSetRack);
    const dryRun = flags['dry-run'];
    const given = racksIn(args.change ?? []);
    if (flags['as-started'] ? given.size > 0 : given.size === 0)
      throw badUsage('give either NODE=RACK, such as n1=zone-a, or --as-started');
    await withPlan(this, flags, async (session) => {
      const { cluster, viewedFrom, nodes, plan, staged } = await session.client.askAny((one, ms) =>
        one.status(ms),
      );
      const owners = nodes.filter(({ membership }) => membership === 'normal');
      const pending = [...staged, ...(plan?.changes ?? []), ...(plan?.interrupted?.changes ?? [])];
      const moves = [...(given.size > 0 ? given : startedRacks(owners))].filter(
        ([node, rack]) =>
          !owners.some((one) => one.name === node && one.rack === rack) ||
          pending.some((one) => one.node === node && one.rack !== undefined),
      );
      if (moves.length === 0) {
        const result = { dryRun, ...(dryRun && { ready: true }), changed: false };
        const text = (): string => 'The nodes are already in these racks: nothing was changed.\n';
        await this.print({ cluster, viewedFrom, result, text });
        return;
      }
      const change = { action: 'set-racks', racks: Object.fromEntries(moves) } as const;
      const moved = nodes.filter(({ name }) => Object.hasOwn(change.racks, name));
      const racks = Object.fromEntries(moved.map(({ name, rack }) => [name, rack]));
      this.#previous = { racks };
      const wanted = Object.fromEntries(moves.filter(([name]) => Object.hasOwn(racks, name)));
      const lines = changeLines(racks, wanted, { verb: 'would change its rack' });
      for (const line of this.wantsJson ? [] : lines) await this.note(line);
      await carryOut(session, { change, flags });
    });
  }
}

function racksIn(words: readonly string[]): ReadonlyMap<string, string> {
  const racks = new Map<string, string>();
  for (const word of words) {
    const [, nodes, rack = ''] = /^([^=,]+(?:,[^=,]+)*)=([^=]+)$/.exec(word) ?? [];
    if (nodes === undefined)
      throw badUsage(`${JSON.stringify(word)} is not NODE=RACK: write n1=zone-a n2=zone-b`);
    if (!isName(rack))
      throw badUsage(`${JSON.stringify(rack)} is not a rack name: use ${NAME_RULE}`);
    for (const node of nodes.split(',')) {
      if (racks.has(node)) throw badUsage(`${node} is named twice: give it one rack`);
      racks.set(node, rack);
    }
  }
  return racks;
}

/** Needs every node's setting, because one that stayed behind could end up alone in its rack. */
function startedRacks(nodes: readonly NodeView[]): ReadonlyMap<string, string> {
  const silent = nodes.filter(({ report }) => report === undefined).map(({ name }) => name);
  if (silent.length > 0)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `cannot read the --rack of ${namesText(silent)}: wait until all nodes respond, or give NODE=RACK`,
      { hints: ['kv status'] },
    );
  return new Map(nodes.map(({ name, rack, report }) => [name, report?.startedRack ?? rack]));
}
