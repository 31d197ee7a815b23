import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { KvClient } from '../../../src/client/client.js';
import { LATENCY_LIMITS } from '../../../src/core/latency/latency-views.js';
import { defaultEnvironment } from '../../support/real-cluster.js';
import { MODES } from './workload.js';

const BACKUPS_KEPT = 3;
/** Expired values are purged after it, so their number is level long before the second half. */
const HINT_WINDOW = '5m';
const COMMAND_MS = 600_000;

interface UpkeepParts {
  readonly launcher: string;
  readonly endpoints: string;
  readonly client: KvClient;
  readonly periodMs: number;
  readonly report: (line: string) => void;
}

/** The operator's work: the namespaces, and one backup and one repair in each period. */
export class Upkeep {
  repairs = 0;
  /** The points in time of the backups that have finished. */
  readonly backups = new Set<number>();
  readonly #parts: UpkeepParts;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
  }

  async createNamespaces(): Promise<void> {
    await this.#command('cluster', 'settings', '--hint-window', HINT_WINDOW, '--yes');
    for (const mode of MODES) await this.#command('namespace', 'create', mode, '--mode', mode);
  }

  /** The cluster makes the first backup at once. Without `--at`, the second could be due during it. */
  async scheduleBackups(dir: string): Promise<void> {
    await this.#command(
      ...['backup', 'schedule', join(dir, 'links'), '--to', join(dir, 'copies')],
      ...['--every', `${this.#parts.periodMs}ms`, '--keep', String(BACKUPS_KEPT)],
      ...['--at', new Date().toISOString().slice(11, 16)],
    );
  }

  /** Call it several times in each period, because the cluster shows only its last backup. */
  async noteBackup(): Promise<void> {
    const { client, report } = this.#parts;
    try {
      const status = await client.askAny((node, ms) => {
        return node.backup({ action: 'status' }, ms);
      });
      const { last, problem } = status.scheduled ?? {};
      if (last !== undefined) this.backups.add(last.upToMs);
      if (problem !== undefined) report(`a backup has failed: ${problem}`);
    } catch (error) {
      report(`cannot ask for the last backup: ${String(error)}`);
    }
  }

  /** Repairs all ranges in the middle of each of the periods. */
  async repair(periods: number): Promise<void> {
    const { periodMs, report } = this.#parts;
    const startMs = performance.now();
    for (let period = 0; period < periods; period++) {
      await sleep(Math.max(0, startMs + (period + 0.5) * periodMs - performance.now()));
      await this.#command('repair').then(
        () => (this.repairs += 1),
        (error: unknown) => report(`a repair has failed: ${String(error)}`),
      );
    }
  }

  /** Returns what `kv latency` says about the last `sinceMs`, or why it failed. */
  latency(sinceMs: number): Promise<string> {
    const since = Math.ceil(Math.min(sinceMs, LATENCY_LIMITS.historyMs) / 1000);
    return this.#command('latency', '--since', `${since}s`, '-o', 'wide').catch(String);
  }

  async #command(...words: readonly string[]): Promise<string> {
    const { launcher, endpoints } = this.#parts;
    const args = [launcher, ...words, '-e', endpoints, '--timeout', '30s'];
    const options = { env: defaultEnvironment(), timeout: COMMAND_MS };
    return (await promisify(execFile)(process.execPath, args, options)).stdout;
  }
}
