import { parentPort } from 'node:worker_threads';
import type { SimReport } from '../../sim/run/report.js';
import type { SimOptions } from '../../sim/run/sim-options.js';
import { withSimHost } from './sim-host.js';
import { inThisThread } from './sim-runner.js';

/** A message from a worker thread to its parent. */
export type WorkerMessage =
  | { readonly kind: 'passed'; readonly passedMs: number; readonly ofMs: number }
  | { readonly kind: 'ran'; readonly report: SimReport };

function post(message: WorkerMessage): void {
  parentPort?.postMessage(message);
}

const onProgress = async (passedMs: number, ofMs: number): Promise<void> => {
  post({ kind: 'passed', passedMs, ofMs });
};

async function run(options: SimOptions): Promise<void> {
  const report = await withSimHost((host) => inThisThread(host).run(options, onProgress));
  post({ kind: 'ran', report });
}

// The parent sends the next run only after the previous report. A failure is deliberately
// unhandled: it stops the thread and reaches the parent.
parentPort?.on('message', (options: SimOptions) => void run(options));
