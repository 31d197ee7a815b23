import { BaseCommand } from '../../cli/base-command.js';
import { clusterProbe } from '../../cli/dev/cluster-probe.js';
import { clusterDir, UP_FLAGS } from '../../cli/dev/dev-calls.js';
import { LAUNCHER } from '../../cli/dev/launcher.js';
import { Supervisor } from '../../cli/dev/supervisor.js';
import { onStopSignals } from '../../cli/dev/until-stopped.js';
import type { UpReport } from '../../cli/dev/up-report.js';

/**
 * The background process of `kv dev up`. Reports the startup result over IPC, then supervises until
 * stopped.
 */
export default class DevSupervise extends BaseCommand {
  static override readonly summary = 'supervise a local cluster in the background';
  static override readonly hidden = true;
  static override readonly flags = UP_FLAGS;

  async run(): Promise<void> {
    const { flags } = await this.parse(DevSupervise);
    const dir = clusterDir(flags.dir);
    const stopped = new Promise<void>((resolve) => {
      const supervisor = new Supervisor({
        dir,
        nodes: flags.nodes,
        fresh: flags.fresh,
        secure: flags.secure,
        router: flags.router,
        mode: 'background',
        binary: LAUNCHER,
        probe: clusterProbe(dir),
        onDown: () => void supervisor.stop().then(resolve),
      });
      onStopSignals({
        stop: () => void supervisor.stop().then(resolve),
        force: () => void supervisor.killAll().then(resolve),
        // The parent, `kv dev up`, exits once the cluster is ready.
        withParent: false,
      });
      supervisor.start().then(
        () => {
          report({ ok: true, state: supervisor.state() });
        },
        (error: unknown) => {
          const { code, message, hints } = this.failureOf(error).error;
          // The user typed `kv dev up`, so its help is the one to read.
          const forUser = hints.map((hint) => hint.replace('help dev supervise', 'help dev up'));
          report({ ok: false, code, message, hints: forUser });
          resolve();
        },
      );
    });
    await stopped;
  }
}

/** Reports to the parent and closes the IPC channel, so that this process can outlive it. */
function report(message: UpReport): void {
  if (process.send === undefined) return;
  process.send(message, () => {
    if (process.connected) process.disconnect?.();
  });
}
