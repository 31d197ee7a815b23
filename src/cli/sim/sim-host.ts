import { eachTurn } from '../../host/turn.js';
import { VIEW_ROUND_TRIP } from '../../node/io/grpc/view-round-trip.js';
import type { SimHost } from '../../sim/run/sim-options.js';
import { Interrupted } from '../errors/exit-codes.js';

/**
 * Runs `work` with a simulation host that supplies event-loop turns and collects unhandled
 * rejections.
 * @throws Interrupted after Ctrl-C, between two simulation events
 */
export async function withSimHost<T>(work: (host: SimHost) => Promise<T>): Promise<T> {
  const defects: unknown[] = [];
  let stopped = false;
  const note = (reason: unknown): void => {
    defects.push(reason);
  };
  const stop = (): void => {
    stopped = true;
  };
  const turns: SimHost['turns'] = (run) =>
    eachTurn(() => {
      if (stopped) throw new Interrupted();
      return run();
    });
  process.on('unhandledRejection', note);
  process.on('SIGINT', stop);
  try {
    const interrupted = (): boolean => stopped;
    return await work({
      turns,
      codecs: VIEW_ROUND_TRIP,
      takeDefects: () => defects.splice(0),
      interrupted,
    });
  } finally {
    process.off('unhandledRejection', note);
    process.off('SIGINT', stop);
  }
}
