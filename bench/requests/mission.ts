import { MISSION_GROUPS, runCases } from './mission/cases.js';

/**
 * Runs a share of one machine's design load on three nodes and a client, in rounds that alternate
 * with those of a floor. docs/internals/benchmarking.md has the method and all options.
 *
 *     npm run bench -- mission [--mode lww|serial] [--share 1] [--minutes 10] [--build DIR] [--json]
 *       [--case steady,default-heap,idle,disk,repair,backup,collection,tls,restart,scan,join,decommission]
 */
await runCases(process.argv.slice(2), { nodes: 3, groups: MISSION_GROUPS });
