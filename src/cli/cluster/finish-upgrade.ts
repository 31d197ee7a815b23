import type { KvClient } from '../../client/client.js';
import { describedEndpoint } from '../member-endpoint.js';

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
