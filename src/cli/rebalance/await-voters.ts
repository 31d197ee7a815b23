import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import { CHOOSING_VOTERS, isChoosingVoters } from '../../core/views/voter-state.js';
import type { Printer } from '../base-command.js';

const POLL_MS = 200;
const WAIT_MS = 15_000;

/**
 * Waits until the voters have followed a plan that has ended, because the operator may stop a node
 * next. The plan has succeeded in any case, so a failure only ends the wait.
 */
export async function awaitVoters(session: {
  readonly client: Pick<KvClient, 'status'>;
  readonly printer: Pick<Printer, 'warnOnce'>;
  readonly signal: AbortSignal;
}): Promise<void> {
  const { client, printer, signal } = session;
  const untilMs = performance.now() + WAIT_MS;
  do {
    const status = await client.status().catch(expected);
    if (status instanceof KvError || !isChoosingVoters(status)) return;
    await sleep(POLL_MS, undefined, { signal });
  } while (performance.now() < untilMs);
  printer.warnOnce({ code: 'KV_VOTERS_CHANGING', message: `${CHOOSING_VOTERS}: stop no node yet` });
}
