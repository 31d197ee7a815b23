import { ClientCommand } from '../../cli/client-command.js';
import { JOB_ARG, serveJob } from '../../cli/job/job-verbs.js';
import { NO_INPUT_FLAG, YES_FLAG } from '../../cli/rebalance/topology-flags.js';

/** Cancels a job. */
export default class JobCancel extends ClientCommand {
  static override readonly summary = 'cancel a job';

  static override readonly description = `A repair, a storage job or a backup stops at once, and keeps its finished work. A snapshot ends at once, and its readers fail. A plan, a rolling restart or a restore asks first. A cancelled restore keeps the keys that it has written, and its commands exit with 6. Stop the command that drives a restart before you cancel it.

A cancelled plan leaves the ring unchanged. Leaving nodes stay in the cluster. Joining nodes must start again with an empty directory, because the records they have received may be stale by then.

You can cancel an interrupted plan too. If you cancel the plan that interrupted it, it resumes.

You cannot cancel a plan after all its data has moved (step read-new). It then finishes within seconds.

A plan that forgets nodes can be cancelled only in step prepare, because later writes depend on its new owners. If it waits for another dead node, forget that one too with \`kv node remove --forget\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> p-12 --yes',
    '<%= config.bin %> <%= command.id %> r-7c1e',
  ];

  static override readonly args = JOB_ARG;

  static override readonly flags = { ...NO_INPUT_FLAG, ...YES_FLAG };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(JobCancel);
    await serveJob(this, flags, { verb: 'cancel', id: args.job });
  }
}
