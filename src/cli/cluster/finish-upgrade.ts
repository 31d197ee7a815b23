import type { KvClient } from '../../client/client.js';
import { waitsForUpgrade } from '../../core/features.js';
import { wayBackNotice } from '../../core/releases.js';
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
 * Says which releases the finish would rule out, if any.
 * @throws KvError KV_PLAN_REFUSED if older nodes remain. Such a node would finish only the upgrade
 * to its own format, and report success.
 */
export function noticeOfFinish({ nodes, formatInUse }: UpgradeView): string | undefined {
  const newest = Math.max(...nodes.map(({ metadataFormat }) => metadataFormat ?? 0));
  const older = namesOf(nodes, ({ metadataFormat }) => (metadataFormat ?? newest) < newest);
  if (older.length > 0) throw waitsForUpgrade(older);
  return wayBackNotice('metadata', formatInUse ?? 0, newest);
}
