import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { durationFlag } from '../../cli/flags.js';
import { document } from '../../cli/output/lines.js';
import { fewOf } from '../../cli/output/many-rows.js';
import type { RenderOptions } from '../../cli/output/render-options.js';
import { cleanText } from '../../cli/output/show-key.js';
import { processHolder, runStepCommand } from '../../cli/restart/restart-process.js';
import { STEP_UNITS } from '../../cli/restart/restart-steps.js';
import {
  RollingRestart,
  type RestartParts,
  type RestartView,
} from '../../cli/restart/rolling-restart.js';
import { problemsText } from '../../cli/restart/stop-safety.js';
import { takeSurvey } from '../../cli/restart/survey.js';
import { OUTAGE_FLAG, withCluster } from '../../cli/restart/with-cluster.js';
import { badUsage, ERRORS } from '../../core/errors.js';
import { refuseUnfinishedNode } from '../../core/releases.js';
import { countOf, namesText } from '../../stdx/wording.js';

const STEP_MS = { usual: 10 * 60_000, max: 24 * 3_600_000 };

/** Restarts every node with the operator's command. */
export default class ClusterRestart extends ClientCommand {
  static override readonly summary = 'restart all nodes with your command, keeping every quorum';

  static override readonly description = `For each node, host or rack, it waits until stopping is safe, runs COMMAND, and waits until the nodes are back and have received their hints. Safe steps go first. Nodes that are down are left out; the command then exits with 75, unless --skip names them.

COMMAND follows --, runs on this machine without a shell, and must stop and start the nodes. It gets the lists KV_RESTART_NODES, KV_RESTART_HOSTS and KV_RESTART_ADDRESSES as environment variables. KV_RESTART_NODE, KV_RESTART_HOST, KV_RESTART_RACK and KV_RESTART_DC are set if the step has only one. Its output goes to standard error.

The run stops at the first failure (exit 75) or timeout (124). Run it again, on any machine, to continue. Its lock refuses a second run (exit 6). \`kv job list\` shows the run, and \`kv job cancel\` abandons one that has stopped.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --by rack --dry-run',
    `<%= config.bin %> <%= command.id %> -- sh -c 'ssh "$KV_RESTART_HOST" sudo systemctl restart "kv@$KV_RESTART_NODE"'`,
    `<%= config.bin %> <%= command.id %> -- sh -c 'kubectl delete pod "$KV_RESTART_NODE"'`,
  ];

  static override readonly args = {
    command: Args.string({
      description: 'program and arguments, after --',
      ignoreStdin: true,
      multiple: true,
    }),
  };

  static override readonly flags = {
    by: Flags.option({
      summary: 'what restarts in one step',
      default: 'node' as const,
      options: STEP_UNITS,
    })(),
    'dry-run': Flags.boolean({ summary: 'list the steps, and what they would wait for' }),
    'step-timeout': durationFlag({
      summary: 'limit for each wait and each command [default: 10m]',
    }),
    skip: Flags.string({ helpValue: 'NAME,..', summary: 'leave out these nodes or hosts' }),
    'from-start': Flags.boolean({ summary: 'also restart the nodes that an unfinished run did' }),
    ...OUTAGE_FLAG,
    'take-over': Flags.boolean({
      helpGroup: 'SAFETY',
      summary: 'take the lock of a crashed run; make sure that its command has ended',
    }),
  };

  protected override unreadExit: number = EXIT.unread;

  async run(): Promise<void> {
    const command = this.argv.includes('--') ? this.argv.slice(this.argv.indexOf('--') + 1) : [];
    const own = this.argv.slice(0, this.argv.length - command.length);
    const { flags, argv } = await this.parse(ClusterRestart, own);
    const { by, 'dry-run': dryRun, 'step-timeout': timeoutMs = STEP_MS.usual } = flags;
    if (argv.length > 0 || (!dryRun && (command[0] ?? '') === ''))
      throw badUsage('give the command that restarts the nodes after --');
    if (timeoutMs > STEP_MS.max) throw badUsage('--step-timeout: use at most 24h');
    const interrupted = 'run the command again to continue';
    await withCluster(this, { flags, timeoutMs, interrupted }, async (base) => {
      const parts: RestartParts = {
        ...base,
        ...processHolder(),
        by,
        skip: flags.skip?.split(/[ ,]/).filter(Boolean) ?? [],
        allowOutage: flags['allow-outage'],
        fromStart: flags['from-start'],
        takeOver: flags['take-over'],
        restart: (nodes) => runStepCommand(command, nodes, parts),
      };
      const survey = await takeSurvey(parts.cluster);
      // The first upgraded node would refuse to start, so stop none.
      const { formats } = await parts.cluster.use((client) => client.describe());
      const refusal = refuseUnfinishedNode(formats);
      if (refusal !== undefined) throw refusal;
      const restart = new RollingRestart(parts, survey);
      const view = await (dryRun ? restart.preview() : restart.run());
      const message = `down, and therefore left out: ${namesText(view.down)}; to accept that, name them in --skip`;
      await this.print({
        cluster: survey.status.cluster,
        viewedFrom: survey.status.viewedFrom,
        result: { by, dryRun, ...view },
        warnings: view.down.length === 0 ? [] : [{ code: 'KV_NODE_DOWN', message }],
        exit: view.down.length > 0 && !dryRun ? ERRORS.KV_UNAVAILABLE.exit : undefined,
        text: (options) => (dryRun ? previewText(view, options) : `Restarted ${sumText(view)}.\n`),
      });
    });
  }
}

function sumText({ steps, earlier, skipped }: RestartView): string {
  return [
    `${countOf(steps.flatMap(({ nodes }) => nodes).length, 'node')} in ${countOf(steps.length, 'step')}`,
    ...(earlier.length === 0 ? [] : [`${earlier.length} done earlier`]),
    ...(skipped.length === 0 ? [] : [`${skipped.length} skipped`]),
  ].join(', ');
}

function previewText(view: RestartView, options: RenderOptions): string {
  const rows = view.steps.map(({ name, problems = [] }) => {
    const state = problems.every(({ permanent }) => permanent) ? 'outage' : 'waits';
    const text = problems.length === 0 ? 'safe now' : `${state}: ${problemsText(problems)}`;
    return [cleanText(`  ${name}  ${text}`)];
  });
  const safe = view.steps.filter(({ problems }) => problems?.length === 0).length;
  return document([`Would restart ${sumText(view)}; ${safe} safe now.`, ...fewOf(rows, options)]);
}
