import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { WatchTick } from '../../core/views/event-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { Random } from '../../env/random.js';
import type { NodeRun } from '../node-run.js';
import { pick } from '../workload/key-space.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

type RoundTrip<T> = (view: T) => { readonly view: T; readonly bytes: number };

/** The wire codecs, which the host supplies because the simulator may not load them. */
export interface ViewCodecs {
  readonly status: RoundTrip<StatusView>;
  readonly tick: RoundTrip<WatchTick>;
}

/** The size of the largest response of each kind, or 0 if none was read. */
export interface ViewBytes {
  readonly status: number;
  readonly dashboard: number;
}

export interface ViewReaderParts {
  readonly world: World;
  readonly random: Random;
  readonly findings: Findings;
  readonly codecs: ViewCodecs;
}

/** Reads the data of `kv status` and the dashboard, and checks that a client could receive it. */
export class ViewReader {
  readonly #parts: ViewReaderParts;
  readonly #bytes = { status: 0, dashboard: 0 };

  constructor(parts: ViewReaderParts) {
    this.#parts = parts;
  }

  bytes(): ViewBytes {
    return { ...this.#bytes };
  }

  /** Reads from a random node. Returns false if none is running. */
  read(): boolean {
    const running = this.#parts.world.cluster.running();
    if (running.length === 0) return false;
    const run = pick(running, this.#parts.random);
    run.process.run(() => {
      // Any error other than a KvError is a bug and stops the simulation.
      void this.#readFrom(run).catch((error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        this.#report(run, `gave no status: ${error.message}`);
      });
    });
    return true;
  }

  async #readFrom(run: NodeRun): Promise<void> {
    const { codecs, world } = this.#parts;
    const { admin, events } = run.node;
    const sent = await admin.status();
    const status = codecs.status(sent);
    const tick = codecs.tick(await admin.tick(Math.max(0, events.sequence() - RECENT_EVENTS)));
    this.#measure(run, 'status', status.bytes);
    this.#measure(run, 'dashboard', tick.bytes);
    const { health, nodes, alerts } = status.view;
    if (nodes.length !== sent.nodes.length) this.#report(run, 'lost nodes of its status');
    const summary = `${health}, ${nodes.length} nodes, ${alerts.length} alerts`;
    world.timeline.add(run.machine.name, `reports status: ${summary}`);
  }

  #measure(run: NodeRun, what: keyof ViewBytes, bytes: number): void {
    this.#bytes[what] = Math.max(this.#bytes[what], bytes);
    if (bytes > LIMITS.grpcReceiveBytes) this.#report(run, `sent ${bytes} bytes of ${what} data`);
  }

  #report({ machine }: NodeRun, what: string): void {
    this.#parts.findings.add('status-unreadable', `${machine.name} ${what}`);
  }
}

/** As many events as the death of a large rack causes between two refreshes. */
const RECENT_EVENTS = 500;
