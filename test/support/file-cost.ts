import { existsSync, readFileSync } from 'node:fs';
import { beforeAll } from 'vitest';

const STAT = '/proc/self/stat';
const TICKS_PER_SECOND = 100;

/** The CPU time of this process, and on Linux also of the children that it has waited for. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const fields = existsSync(STAT) ? readFileSync(STAT, 'utf8').replace(/.*\) /, '').split(' ') : [];
  const childTicks = Number(fields[13] ?? 0) + Number(fields[14] ?? 0);
  return (user + system) / 1e6 + childTicks / TICKS_PER_SECOND;
}

// For scripts/test/cost-reporter.mjs. Imports do not count, because the first file loads them for all.
beforeAll(({}, file) => {
  const before = cpuSeconds();
  return () => Object.assign(file.meta, { cpuSeconds: cpuSeconds() - before });
});
