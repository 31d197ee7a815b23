import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlanView, TopologyView } from '../../core/rebalance/topology-views.js';
import { jobLine, planJob } from '../../wording/job-progress.js';
import type { Printer } from '../base-command.js';
import { LiveText } from '../output/live-text.js';
import { cleanText } from '../output/show-key.js';
import { progressOf } from './render-plan.js';
import { planFrame, planWaits } from './render-plan-progress.js';

type RunningPlan = TopologyView & { readonly plan: PlanView };

/** Without a terminal, how often to print why a plan is making no progress. */
const SILENT_MS = 10_000;

/**
 * Prints a plan's progress. Redraws in place on a terminal, and otherwise prints a line every 5%.
 * NDJSON gets a document per update.
 */
export class PlanProgressPrinter {
  readonly #printer: Printer;
  readonly #live: LiveText;
  #line = '';
  #printedMs = 0;

  constructor(printer: Printer) {
    this.#printer = printer;
    this.#live = new LiveText(process.stderr, async (text) => {
      await printer.output.note(text);
    });
  }

  async print(view: RunningPlan): Promise<void> {
    const { format, quiet, noteOptions } = this.#printer;
    if (format === 'ndjson') await this.#document(view);
    else if (quiet) return;
    else if (this.#live.paints) await this.#live.show(planFrame(view, noteOptions));
    else await this.#lineOf(view);
  }

  /** Erases the progress display. */
  async end(): Promise<void> {
    await this.#live.end();
  }

  async #document({ plan, preview }: RunningPlan): Promise<void> {
    const progress = { ...plan.progress, ...planJob(plan, preview) };
    const nodes = preview?.nodes ?? [];
    const document = { event: 'progress', job: jobOf(plan), ...plan, nodes, progress };
    await this.#printer.output.data(`${JSON.stringify(document)}\n`);
  }

  async #lineOf(view: RunningPlan): Promise<void> {
    const { plan, preview } = view;
    const key = JSON.stringify([plan.step, plan.paused, plan.pausedFor, twentieth(view)]);
    const nowMs = performance.now();
    const waits = planWaits(view);
    const hasChanged = key !== this.#line;
    if (!hasChanged && (nowMs - this.#printedMs < SILENT_MS || waits.length === 0)) return;
    this.#line = key;
    this.#printedMs = nowMs;
    const why = hasChanged ? '' : `  ${waits.join('; ')}`;
    await this.#printer.output.note(`${cleanText(jobLine(planJob(plan, preview)))}${why}\n`);
  }
}

function twentieth({ plan, preview }: RunningPlan): number {
  const { share = 0 } = progressOf(plan, preview);
  return Math.floor(share * 20);
}
