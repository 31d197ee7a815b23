import { parseArgs } from 'node:util';
import { authorize } from '../src/core/security/authorize.js';
import { Caller } from '../src/core/security/caller.js';
import type { Proof } from '../src/core/security/rights.js';
import { assert } from '../src/stdx/assert.js';
import { medianOf } from '../src/stdx/median.js';
import { createNamespace, putUser } from '../test/fixtures/users.js';
import { BootedCluster } from '../test/scenarios/cluster/booted-cluster.js';
import { numberOf } from './flags.js';
import { printReport } from './report.js';

/**
 * Measures the permission check that every operation pays, against the metadata of an in-memory
 * node. The goal is below 100 ns.
 */
const { values } = parseArgs({
  options: {
    calls: { type: 'string', default: '5000000' },
    json: { type: 'boolean', default: false },
  },
});
const calls = numberOf('calls', values.calls);
const ROUNDS = 7;
const NAMES = Array.from({ length: 32 }, (_, at) => `tenant-${at}`);

const cluster = await BootedCluster.of(1);
const { metadata } = cluster.at('n1').node;
for (const name of NAMES) await cluster.run(metadata.change(() => createNamespace(name), 5_000));
const namespaces = cluster.view('n1').metadata.namespaces.map(({ id }) => id);
const app = putUser('app', { grants: [{ role: 'writer', namespaces }] });
await cluster.run(metadata.change(() => app, 5_000));

function nsPerCall(proof: Proof): number {
  const caller = new Caller(proof, '', () => metadata.current()?.metadata);
  let allowed = 0;
  const beganMs = performance.now();
  for (let at = 0; at < calls; at++)
    if (authorize(caller, 'write', NAMES[at % NAMES.length]) === undefined) allowed += 1;
  assert(allowed >= calls, 'the caller may write');
  return ((performance.now() - beganMs) * 1e6) / calls;
}

const CALLERS: readonly (readonly [string, Proof])[] = [
  ['anonymous', { kind: 'none', tls: false }],
  ['a role in all namespaces', { kind: 'peer', user: 'admin' }],
  ['a role in listed namespaces', { kind: 'peer', user: 'app' }],
];
const rows = CALLERS.map(([caller, proof]) => ({
  caller,
  ns: medianOf(Array.from({ length: ROUNDS }, () => nsPerCall(proof))).toFixed(1),
}));
printReport('time of one permission check (medians)', rows, { json: values.json });
