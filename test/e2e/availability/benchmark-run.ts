import { readdirSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { Stage } from '../../support/processes/stage.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';

interface Row {
  readonly event?: string;
  readonly target?: string;
  readonly calls: number;
  readonly failed: number;
}

export function start(flags: string): {
  readonly run: StagedProcess;
  readonly leftOver: () => string[];
} {
  const stage = new Stage();
  const run = stage.run([
    process.execPath,
    ...`--import tsx bench/faults/availability.ts --json ${flags}`.split(' '),
  ]);
  onTestFinished(async () => {
    // SIGKILL would leave the nodes running.
    run.signal('SIGTERM');
    await run.ended;
    await stage.clear();
  });
  return {
    run,
    leftOver: () => readdirSync(stage.dir).filter((name) => name.startsWith('kv-bench-')),
  };
}

export function rowsOf({ stdout }: StagedProcess, title: string): readonly Row[] {
  const tables = stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as { title: string; rows: Row[] });
  return tables.find((table) => table.title === title)?.rows ?? [];
}
