import { spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { callSupervisor } from '../../cli/dev/control-socket.js';
import { requireSecure } from '../../cli/dev/dev-certificates.js';
import { DevCommand, UP_FLAGS } from '../../cli/dev/dev-command.js';
import { devDir, devPaths } from '../../cli/dev/dev-dir.js';
import type { DevState } from '../../cli/dev/dev-state.js';
import { LAUNCHER } from '../../cli/dev/launcher.js';
import type { UpReport } from '../../cli/dev/up-report.js';
import { KvError } from '../../core/errors.js';
import { errorMessage } from '../../stdx/as-error.js';

/** Starts the local cluster in the background. */
export default class DevUp extends DevCommand {
  static override readonly summary =
    'start the local cluster in the background, or add nodes to it';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -n 5',
    '<%= config.bin %> <%= command.id %> -n 3 --fresh',
    '<%= config.bin %> <%= command.id %> --secure',
  ];

  static override readonly flags = UP_FLAGS;

  async run(): Promise<void> {
    const { flags } = await this.parse(DevUp);
    const dir = devDir(flags.dir, process.env);
    const grown = flags.fresh ? undefined : await this.#grow(dir, flags.nodes ?? 0, flags.secure);
    if (grown !== undefined) {
      await this.printState(grown);
      return;
    }
    const nodes = flags.nodes === undefined ? [] : ['--nodes', String(flags.nodes)];
    const fresh = flags.fresh ? ['--fresh'] : [];
    const secure = flags.secure ? ['--secure'] : [];
    await this.printState(await startSupervisor(dir, [...nodes, ...fresh, ...secure]));
  }

  /**
   * Grows the running cluster to `nodes`. Returns undefined if none is running, or if it is already
   * that large, in which case the new supervisor reports the conflict.
   */
  async #grow(dir: string, nodes: number, secure: boolean): Promise<DevState | undefined> {
    const { socket } = devPaths(dir);
    const running = await callSupervisor(socket, { op: 'status' });
    if (running !== undefined && secure) requireSecure(dir);
    if (running === undefined || nodes <= running.nodes.length) return undefined;
    await this.note('adding nodes to the running cluster and streaming their data');
    return await callSupervisor(socket, { op: 'grow', nodes });
  }
}

/** Spawns a detached supervisor and resolves once the cluster is ready. */
function startSupervisor(dir: string, extra: readonly string[]): Promise<DevState> {
  let log: number;
  // Keep the log outside the directory, which --fresh clears.
  const logFile = `${devPaths(dir).dir}.log`;
  try {
    mkdirSync(dir, { recursive: true });
    log = openSync(logFile, 'a');
  } catch (error) {
    const reason = errorMessage(error);
    throw new KvError('KV_DATA_DIR_UNUSABLE', `cannot use ${dir}: ${reason}`, { cause: error });
  }
  const child = spawn(process.execPath, [LAUNCHER, 'dev', 'supervise', '--dir', dir, ...extra], {
    detached: true,
    stdio: ['ignore', log, log, 'ipc'],
  });
  closeSync(log);
  return new Promise((resolve, reject) => {
    child.once('message', (message) => {
      // Sent by `kv dev supervise` of the same version.
      const report = message as UpReport;
      child.disconnect();
      child.unref();
      if (report.ok) resolve(report.state);
      else reject(new KvError(report.code, report.message, { hints: report.hints }));
    });
    child.once('exit', (code) => {
      const message = `the supervisor exited with code ${code ?? 'none'}: see ${logFile}`;
      reject(new KvError('KV_INTERNAL', message));
    });
  });
}
