import { get } from 'node:http';
import type { RealNode } from '../../../test/support/processes/real-node.js';
import type { RealRouter } from '../../../test/support/processes/real-router.js';
import type { StagedProcess } from '../../../test/support/processes/staged-process.js';

const CHECK_MS = 1_000;

/** A period in which a process could not serve its own Redis clients. */
export interface Outage {
  readonly cause: 'killed' | 'paused' | 'isolated';
  endMs: number;
}

export interface Build {
  readonly launcher: string;
  /** Whether this is the last release. */
  readonly isOld: boolean;
}

/** What the load knows about a node or router, across its restarts. */
export class Server {
  readonly name: string;
  readonly addresses: (RealNode | RealRouter)['ready'];
  process: StagedProcess;
  isOld = false;
  /** The latest one. */
  outage: Outage | undefined;
  /** Any other exit ends the run. */
  mayExit = false;

  constructor(name: string, { process, ready }: RealNode | RealRouter) {
    this.name = name;
    this.addresses = ready;
    this.process = process;
  }

  /** Asks `/readyz`, as a load balancer does. */
  isReady(): Promise<boolean> {
    return new Promise((resolve) => {
      get(
        `http://${this.addresses.http}/readyz`,
        { signal: AbortSignal.timeout(CHECK_MS) },
        (response) => {
          resolve(response.resume().statusCode === 200);
        },
      ).on('error', () => resolve(false));
    });
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.mayExit = true;
    await this.process.stop(signal);
  }
}
