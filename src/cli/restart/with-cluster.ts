import { Flags } from '@oclif/core';
import { systemEnv } from '../../client/grpc/system-env.js';
import { ClientCommand, type ConnectionFlags } from '../client-command.js';
import { EXIT, Interrupted } from '../errors/exit-codes.js';
import { FailoverClient } from '../failover-client.js';
import { cleanText } from '../output/show-key.js';
import type { SurveyParts } from './survey.js';

export const OUTAGE_FLAG = {
  'allow-outage': Flags.boolean({
    helpGroup: 'SAFETY',
    summary: 'accept losing the quorums that no wait can save, as with one or two replicas',
  }),
};

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** A command that watches the cluster while its nodes stop and start. */
export abstract class SurveyCommand extends ClientCommand {
  protected override unreadExit: number = EXIT.unread;
  /** What an interruption reports. */
  protected readonly interrupted: string | undefined = undefined;

  /** After a signal, `use` may clean up. A second one kills the process. */
  protected async withCluster<T>(
    flags: ConnectionFlags,
    timeoutMs: number,
    use: (parts: SurveyParts) => Promise<T>,
  ): Promise<T> {
    const cluster = new FailoverClient(this.endpoints(), (to) => this.connect(flags, to));
    const controller = new AbortController();
    const interrupt = (): void => controller.abort(new Interrupted(this.interrupted));
    const note = (text: string): Promise<void> => this.note(cleanText(text));
    const { signal } = controller;
    for (const name of SIGNALS) process.once(name, interrupt);
    try {
      return await use({ cluster, clock: systemEnv().clock, signal, timeoutMs, note });
    } catch (error) {
      // Ctrl-C also reaches a child, whose failure may be noticed first.
      signal.throwIfAborted();
      throw error;
    } finally {
      for (const name of SIGNALS) process.off(name, interrupt);
      cluster.close();
    }
  }
}
