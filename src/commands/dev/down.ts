import { setTimeout as sleep } from 'node:timers/promises';
import { BaseCommand } from '../../cli/base-command.js';
import { controlCluster, DIR_FLAG, printDevState, recordedState } from '../../cli/dev/dev-calls.js';
import { isAlive } from '../../host/dev-state.js';
import { KvError } from '../../core/errors.js';

const DOWN_MS = 20_000;
const POLL_MS = 50;

/** Stops the local cluster, whether it runs in the foreground or background. */
export default class DevDown extends BaseCommand {
  static override readonly summary = 'stop the local cluster and keep its data';

  static override readonly examples = ['<%= config.bin %> <%= command.id %>'];

  static override readonly flags = DIR_FLAG;

  async run(): Promise<void> {
    const { flags } = await this.parse(DevDown);
    const { pid } = await controlCluster(flags.dir, { op: 'down' });
    const deadlineMs = performance.now() + DOWN_MS;
    while (isAlive(pid)) {
      if (performance.now() > deadlineMs)
        throw new KvError('KV_NOT_READY', `process ${pid} did not stop within ${DOWN_MS / 1000} s`);
      await sleep(POLL_MS);
    }
    await printDevState(this, recordedState(flags.dir));
  }
}
