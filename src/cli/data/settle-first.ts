import type { KvClient } from '../../client/client.js';
import { Interrupted } from '../errors/exit-codes.js';

type Work<T> = (client: KvClient, signal: AbortSignal) => Promise<T>;

/**
 * Runs `work` through a command's `withClient`, but does not abandon it on Ctrl-C. The client is
 * closed by then, so the work ends at once, tidies up and says how far it got.
 */
export async function settleFirst<T>(
  withClient: (use: Work<T>) => Promise<T>,
  work: Work<T>,
): Promise<T> {
  let running: Promise<T> | undefined;
  try {
    return await withClient((client, signal) => (running = work(client, signal)));
  } catch (error) {
    if (!(error instanceof Interrupted) || running === undefined) throw error;
    return await running.catch((own: unknown) => {
      // Any other error is an effect of closing the client before the work began.
      throw own instanceof Interrupted ? own : new Interrupted('nothing was written');
    });
  }
}
