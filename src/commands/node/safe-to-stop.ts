import { Args, Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { nodesNamed } from '../../cli/each-node.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { FILTER_FLAGS, filteredStatus } from '../../cli/node/node-filter.js';
import { document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { namesOf } from '../../cli/restart/restart-steps.js';
import { problemsText, stopCheck, type StopProblem } from '../../cli/restart/stop-safety.js';
import { surveyUntil, takeSurvey, type Survey } from '../../cli/restart/survey.js';
import { OUTAGE_FLAG, withCluster } from '../../cli/restart/with-cluster.js';
import { badUsage, ERRORS } from '../../core/errors.js';
import { namesText } from '../../stdx/wording.js';

const WAIT_MS = 10 * 60_000;

interface Verdict {
  readonly safe: boolean;
  /** Waiting does not help. */
  readonly permanent: boolean;
  readonly nodes: readonly string[];
  readonly problems: readonly StopProblem[];
}

/** Says whether nodes can stop without the loss of a quorum. */
export default class NodeSafeToStop extends ClientCommand {
  static override readonly summary = 'check that nodes can stop without the loss of a quorum';

  static override readonly description = `Checks the voters, and the nodes' ranges in every namespace and data centre. It does not count on another node that any peer doubts, or that is not ready, full, recovering, warming up, drained, in maintenance or being restarted. It changes and reserves nothing.

Exits with 0 if stopping is safe, 5 if it is not safe now, and 6 if waiting cannot help. With --wait, --timeout sets how long to wait (default: 10m), and the exit code after that is 124.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n2 n5',
    '<%= config.bin %> <%= command.id %> --host m3 --wait',
    '<%= config.bin %> <%= command.id %> --rack r1 --json',
  ];

  static override readonly args = {
    node: Args.string({
      description: 'nodes that would stop together',
      ignoreStdin: true,
      multiple: true,
    }),
  };

  static override readonly flags = {
    ...FILTER_FLAGS,
    wait: Flags.boolean({ summary: 'wait until stopping is safe' }),
    ...OUTAGE_FLAG,
  };

  protected override unreadExit: number = EXIT.unread;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeSafeToStop);
    const names = args.node ?? [];
    if ((names.length === 0) === ((flags.host ?? flags.rack ?? flags.dc) === undefined))
      throw badUsage('give either node names, or --host, --rack or --dc');
    const judge = (survey: Survey): Verdict => {
      const among = filteredStatus(survey.status, flags).nodes;
      const named = new Set(names.flatMap((name) => nodesNamed(among, name)));
      const nodes = named.size === 0 ? among : [...named];
      const problems = stopCheck(survey)(nodes);
      const permanent = !flags['allow-outage'] && problems.some((one) => one.permanent);
      const safe = !permanent && problems.every((one) => one.permanent);
      return { safe, permanent, nodes: namesOf(nodes), problems };
    };
    const reasonToWait = (survey: Survey): string | undefined => {
      const { safe, permanent, problems } = judge(survey);
      return safe || permanent ? undefined : problemsText(problems);
    };
    const connection = { ...flags, timeout: flags.wait ? undefined : flags.timeout };
    await withCluster(
      this,
      { flags: connection, timeoutMs: flags.timeout ?? WAIT_MS },
      async (parts) => {
        const survey = await (flags.wait
          ? surveyUntil(parts, reasonToWait)
          : takeSurvey(parts.cluster));
        const result = judge(survey);
        const notNow = flags.wait ? EXIT.deadline : EXIT.belowHealth;
        const unsafe = result.permanent ? ERRORS.KV_RESTART_REFUSED.exit : notNow;
        const { cluster, viewedFrom } = survey.status;
        const exit = result.safe ? undefined : unsafe;
        await this.print({ cluster, viewedFrom, result, exit, text: () => textOf(result) });
      },
    );
  }
}

function textOf({ safe, permanent, nodes, problems }: Verdict): string {
  const names = namesText(nodes);
  if (problems.length === 0) return `Safe to stop ${names}: no quorum would be lost.\n`;
  const messages = problems.map(({ message }) => cleanText(message));
  return document([
    safe ? `You can stop ${names}, with an outage:` : `Not safe to stop ${names}:`,
    `  ${namesText(messages, { separator: '\n  ' })}`,
    ...(permanent ? ['Waiting cannot help. To accept the outage, add --allow-outage.'] : []),
  ]);
}
