import type { KvClient } from '../../client/client.js';
import { waitsForUpgrade } from '../../core/features.js';
import { describedEndpoint } from '../member-endpoint.js';
import { namesOf, type UpgradeView } from './upgrade-view.js';

/**
 * Turns the new features on. The node checks that all others are up.
 * @throws KvError KV_SETTING_REFUSED, KV_NO_VOTER_MAJORITY
 */
export async function finishUpgrade(client: KvClient): Promise<void> {
  const described = await client.describe();
  await client.askNode(describedEndpoint(described), (node, ms) => {
    return node.settings({ values: {}, dryRun: false, finishesUpgrade: true }, ms);
  });
}

/**
 * A node of the previous release finishes only the upgrade to its own format, and reports success.
 * @throws KvError KV_PLAN_REFUSED if other nodes wait for a later format
 */
export function checkFinished({ nodes }: UpgradeView): void {
  const newest = Math.max(...nodes.map(({ metadataFormat }) => metadataFormat ?? 0));
  const older = namesOf(nodes, ({ metadataFormat }) => (metadataFormat ?? newest) < newest);
  if (older.length > 0) throw waitsForUpgrade(older);
}
