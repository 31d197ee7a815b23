import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { UNKNOWN_SECONDS } from './ci-plan.js';
import { recordedSeconds } from './test-files.js';

/** Starts the longest files of each project first, so that no core waits for one of them at the end. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const projects = [...new Set(sorted.map(({ project }) => project))];
    const seconds = recordedSeconds();
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      seconds.get(relative(this.ctx.config.root, moduleId)) ?? UNKNOWN_SECONDS;
    return sorted.sort(
      (a, b) =>
        projects.indexOf(a.project) - projects.indexOf(b.project) || secondsOf(b) - secondsOf(a),
    );
  }
}
