import { KvError } from '../../core/errors.js';
import type { TreeVerdict } from '../../store/api/open.js';
import type { NodeRun } from '../node-run.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

/** Time allowed after the last fault to compute and verify every hash tree page. */
const KNOWN_MS = 60_000;

/**
 * Compares a running node's hash tree with the records on its disk. The check runs after every
 * start, to verify crash recovery, and at the end. It skips leaves with corrupt records, which
 * cannot be read.
 */
export class TreeWatch {
  readonly #findings: Findings;

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  /**
   * Checks a node that has just started. It is not a violation if the node stops during the check.
   */
  follow(run: NodeRun): void {
    void this.#compare(run, 'after its start');
  }

  /** Checks all nodes at the end of the run. */
  async finalCheck({ cluster }: World): Promise<void> {
    const complete = (): boolean =>
      cluster.running().every(({ node }) => node.hashTree.isComplete());
    if (!(await cluster.scheduler.reached(complete, KNOWN_MS)))
      this.#findings.add(
        'grid-differs',
        `a hash tree is incomplete after ${KNOWN_MS} ms without faults`,
      );
    for (const run of cluster.running())
      await cluster.scheduler.settle(this.#compare(run, 'at the end'), KNOWN_MS);
  }

  async #compare(run: NodeRun, when: string): Promise<void> {
    try {
      this.#evaluate(run, await run.node.hashTree.verify(), when);
    } catch (error) {
      // A KvError means that the store failed or closed, so there is nothing to compare.
      if (!(error instanceof KvError)) this.#findings.add('assertion', String(error));
    }
  }

  #evaluate({ machine }: NodeRun, verdict: TreeVerdict, when: string): void {
    if (verdict.differingCount === 0) return;
    const leaves = verdict.differing.map(({ namespace, leaf }) => `${namespace}/${leaf}`);
    const message = `${when} ${verdict.differingCount} leaves of ${machine.name} differ from its records: ${leaves.slice(0, 5).join(', ')}`;
    this.#findings.add('grid-differs', message);
  }
}
