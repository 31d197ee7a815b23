import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { KEY_FLAGS } from '../../cli/flags.js';
import type { JobWatch } from '../../cli/job/poll-job.js';
import { parseKey } from '../../cli/keys/keys.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import {
  blockers,
  renderRepairPlan,
  type ShownRepairPlan,
} from '../../cli/repair/render-repair.js';
import { endpointOf, followRepair, repairOutcome } from '../../cli/repair/follow-repair.js';
import { tokenRangeFlag } from '../../cli/storage/token-range.js';
import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import type { RepairResult, RepairPlanView, RepairScope } from '../../core/repair/repair-views.js';
import { scopeText } from '../../wording/scope-text.js';
import type { StatusView } from '../../core/views/status-views.js';

/** Repairs ranges now. */
export default class Repair extends ClientCommand {
  static override readonly summary = 'synchronise replicas now and show progress';

  static override readonly description =
    'Nodes repair automatically in the background; this command starts a repair now. Without a selector, it repairs every range in the cluster. Several selectors are combined with AND. The node you connect to drives the repair. Ctrl-C detaches; the repair continues.\n\nExits with 75 if a range failed or lacked an owner, and with 1 if the repair was cancelled.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n4',
    '<%= config.bin %> <%= command.id %> --key user:1042',
    '<%= config.bin %> <%= command.id %> --range 0x00000000..0x10000000 --dry-run',
  ];

  static override readonly flags = {
    node: Flags.string({ helpValue: 'NODE', summary: 'only ranges that this node owns' }),
    range: tokenRangeFlag({
      summary:
        'only slots that overlap this token range; the end is exclusive, and 5..3 wraps around the ring',
    }),
    key: Flags.string({ helpValue: 'KEY', summary: 'only the slot that contains this key' }),
    ...KEY_FLAGS,
    namespace: Flags.string({ char: 'n', helpValue: 'NAME', summary: 'only this namespace' }),
    'dry-run': Flags.boolean({
      helpGroup: 'SAFETY',
      summary: 'show the plan without repairing anything',
    }),
    detach: Flags.boolean({ summary: 'start the repair without waiting for it to finish' }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Repair);
    const { node, range, namespace } = flags;
    const key = flags.key === undefined ? undefined : parseKey(flags.key, flags['key-encoding']);
    const scope = { node, range, key, namespace };
    await this.withClient(flags, async (client, signal) => {
      const status = await client.status();
      if (flags['dry-run']) await this.#plan(client, status, scope);
      else
        await this.#repair(
          { command: this, flags, client, signal },
          { status, scope, detach: flags.detach },
        );
    });
  }

  async #plan(client: KvClient, status: StatusView, scope: RepairScope): Promise<void> {
    const { plan } = await this.#call(client, status, { action: 'plan', scope });
    await this.print({
      ...factsOf(status),
      result: { dryRun: true, plan },
      warnings: warningsOf(plan),
      text: (options) => renderRepairPlan(plan, scopeText(scope), options),
    });
  }

  async #repair(
    watch: JobWatch,
    {
      status,
      scope,
      detach,
    }: { readonly status: StatusView; readonly scope: RepairScope; readonly detach: boolean },
  ): Promise<void> {
    const { plan, jobs } = await this.#call(watch.client, status, { action: 'start', scope });
    const [job] = jobs;
    if (job === undefined) throw new KvError('KV_NOT_A_KV_NODE', 'the node did not start a repair');
    if (!this.wantsJson)
      await this.note(renderRepairPlan(plan, job.scope, this.noteOptions).trimEnd());
    if (detach) {
      await this.print({
        ...factsOf(status),
        result: { dryRun: false, plan, job },
        warnings: this.wantsJson ? warningsOf(plan) : [],
        text: (options) =>
          document([
            `Repair ${job.id} started on ${job.node}.`,
            ...adviceLines([`kv job watch ${job.id}`], options),
          ]),
      });
      return;
    }
    await this.note(
      `Repair ${job.id} started on ${job.node}. Ctrl-C detaches; the repair continues.`,
    );
    const endpoint = endpointOf(viewing(status));
    await this.print(repairOutcome(await followRepair(watch, status, { endpoint, job }), status));
  }

  /** Calls the node that returned the status. That node drives the repair. */
  async #call(
    client: KvClient,
    status: StatusView,
    call: { readonly action: 'plan' | 'start'; readonly scope: RepairScope },
  ): Promise<RepairResult & { readonly plan: ShownRepairPlan }> {
    const response = await client.repair(endpointOf(viewing(status)), call);
    const { plan } = response;
    if (plan === undefined) throw new KvError('KV_NOT_A_KV_NODE', 'the node returned no plan');
    return { ...response, plan: { ...plan, idle: idleOwners(plan, status) } };
  }
}

function viewing({ nodes, viewedFrom }: StatusView): StatusView['nodes'][number] {
  const node = nodes.find((one) => one.viewing);
  if (node !== undefined) return node;
  throw new KvError('KV_UNREACHABLE', `${viewedFrom} did not report its address`);
}

function factsOf({ cluster, viewedFrom }: StatusView): {
  readonly cluster: string;
  readonly viewedFrom: string;
} {
  return { cluster, viewedFrom };
}

/** Returns live owners that cannot take part because they are not ready or reject writes. */
function idleOwners(
  { owners }: RepairPlanView,
  { nodes }: StatusView,
): NonNullable<ShownRepairPlan['idle']> {
  return nodes.flatMap(({ name, report }) => {
    const isOwner = owners.some(({ node, alive }) => alive && node === name);
    if (!isOwner || report === undefined) return [];
    const why = report.writesRefused || (report.ready ? '' : report.notReadyReason);
    return why === '' ? [] : [{ node: name, why }];
  });
}

function warningsOf(
  plan: ShownRepairPlan,
): readonly { readonly code: string; readonly message: string }[] {
  return blockers(plan).map((message) => ({ code: 'KV_REPAIR_PARTIAL', message }));
}
