import { KvError } from '../errors.js';
import type { SecurityStage } from './security-state.js';

/*
 * A listener beyond loopback is guarded, unless its process runs with `--insecure`. A guarded
 * listener never serves a caller without a login.
 */

const INSECURE = 'pass --insecure, or set KV_INSECURE=true';

/** Builds the refusal of guarded listeners that have no certificate. `install` says how to add one. */
export function lacksCertificate(
  guarded: readonly string[],
  { kind, install }: { readonly kind: 'node' | 'router'; readonly install: string },
): KvError {
  return new KvError(
    'KV_CONFIG_INVALID',
    `${openText(guarded)}: ${install}. For a cluster that is not secured yet, ${INSECURE}`,
    { hints: [`kv help cert ${kind}`] },
  );
}

/** Returns the refusal of a node's guarded listeners, if the stage needs no logins. */
export function refuseStage(guarded: readonly string[], stage: SecurityStage): KvError | undefined {
  if (guarded.length === 0 || stage === 'required') return undefined;
  return new KvError(
    'KV_CONFIG_INVALID',
    `the cluster's security stage is ${stage}, so ${openText(guarded)}. Until the stage is required, ${INSECURE}`,
    { hints: ['kv help security stage'] },
  );
}

function openText(addresses: readonly string[]): string {
  return `anyone could read and change everything at ${addresses.join(', ')}`;
}
