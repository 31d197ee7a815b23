/** Compilers that take less of a core than this no longer change a result. */
const IDLE_CORES = 0.1;
const MAX_PASSES = 40;

/**
 * Repeats a pass of load until the servers' compilers were idle in one. On two cores, Java compiles
 * Cassandra for minutes, and an operation costs up to six times as much meanwhile.
 *
 * @param pass resolves to the cores that the compilers took during it
 */
export async function untilCompiled(pass: () => Promise<number>): Promise<void> {
  for (let passes = 0; passes < MAX_PASSES; passes++) if ((await pass()) < IDLE_CORES) return;
  throw new Error(`its compilers are still busy after ${MAX_PASSES} passes; use an idle machine`);
}
