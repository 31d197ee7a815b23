import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { NAMESPACE_FLAG } from '../../cli/namespace/namespace-flags.js';
import { paragraphs } from '../../cli/output/paragraphs.js';
import { printFromRing } from '../../cli/ring/fetch-ring.js';
import { frameResult } from '../../cli/ring/frame-result.js';
import { renderSimulation } from '../../cli/ring/render-ring-simulate.js';
import { simulateView, type Trial } from '../../cli/ring/simulate-view.js';
import { wholeWithin } from '../../cli/sim/within.js';
import { badUsage } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';

const MAX_ADDED = 100;

/** Previews a ring change. */
export default class RingSimulate extends ClientCommand {
  static override readonly summary = 'preview the effect of adding or removing nodes';

  static override readonly description =
    paragraphs(`Shows what would move and how even the ring would be, without changing the cluster. Leaving nodes are removed first. New nodes
then choose tokens one at a time with the real allocator, so a real join gives similar but not identical figures.

Without --rack, each new node goes to the rack with the fewest nodes. If all nodes share one host, so do the new ones; otherwise each
gets its own. If a plan is staged or running, the simulation starts from the ring after that plan.`);

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --add 2',
    '<%= config.bin %> <%= command.id %> --add 2 --remove n4',
    '<%= config.bin %> <%= command.id %> --add 3 --rack a --rack b --vnodes 64 --json',
  ];

  static override readonly flags = {
    ...NAMESPACE_FLAG,
    add: Flags.string({ helpValue: 'N', summary: `number of nodes to add, 1 to ${MAX_ADDED}` }),
    remove: Flags.string({
      helpValue: 'NODE',
      summary: 'node to remove; repeatable',
      multiple: true,
      delimiter: ',',
    }),
    vnodes: Flags.string({
      helpValue: 'N',
      summary: `tokens per new node, ${LIMITS.vnodesMin} to ${LIMITS.vnodesMax} [default: the most common count]`,
      dependsOn: ['add'],
    }),
    rack: Flags.string({
      helpValue: 'NAME',
      summary: 'rack for new nodes; repeat to assign racks round-robin',
      multiple: true,
      delimiter: ',',
      dependsOn: ['add'],
    }),
    dc: Flags.string({
      helpValue: 'NAME',
      summary: 'data centre for new nodes, if there are several',
      dependsOn: ['add'],
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(RingSimulate);
    const trial = trialOf(flags);
    await printFromRing(this, flags, (snapshot) => {
      const view = simulateView(snapshot, trial);
      const { frame, ...rest } = view;
      return {
        result: { ...frameResult(frame), ...rest },
        text: (options) => renderSimulation(view, options),
      };
    });
  }
}

interface GivenFlags {
  readonly add?: string | undefined;
  readonly remove?: readonly string[] | undefined;
  readonly vnodes?: string | undefined;
  readonly rack?: readonly string[] | undefined;
  readonly dc?: string | undefined;
  readonly namespace?: string | undefined;
}

/** @throws KvError KV_USAGE */
function trialOf({ add, remove = [], vnodes, rack = [], dc, namespace }: GivenFlags): Trial {
  if (add === undefined && remove.length === 0)
    throw badUsage('nothing to simulate: use --add, --remove, or both', {
      hints: ['kv ring simulate --add 1'],
    });
  const count = add === undefined ? 0 : wholeWithin('--add', add, [1, MAX_ADDED]);
  const bounds = [LIMITS.vnodesMin, LIMITS.vnodesMax] as const;
  return {
    add: { count, dc, racks: rack },
    remove: [...new Set(remove)],
    vnodes: vnodes === undefined ? undefined : wholeWithin('--vnodes', vnodes, bounds),
    namespace,
  };
}
