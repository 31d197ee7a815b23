import { Flags } from '@oclif/core';
import { systemEnv } from '../../client/grpc/system-env.js';
import type { ClientCommand, ConnectionFlags } from '../client-command.js';
import { Interrupted } from '../errors/exit-codes.js';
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

interface WatchOptions {
  readonly flags: ConnectionFlags;
  readonly timeoutMs: number;
  /** What an interruption reports. */
  readonly interrupted?: string;
}

/**
 * Lets `use` watch the cluster while its nodes stop and start. After a signal, `use` may clean up.
 * A second one kills the process.
 */
export async function withCluster<T>(
  command: ClientCommand,
  { flags, timeoutMs, interrupted }: WatchOptions,
  use: (parts: SurveyParts) => Promise<T>,
): Promise<T> {
  const cluster = new FailoverClient(command.endpoints(), (to) => command.connect(flags, to));
  const controller = new AbortController();
  const interrupt = (): void => controller.abort(new Interrupted(interrupted));
  const note = (text: string): Promise<void> => command.note(cleanText(text));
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
