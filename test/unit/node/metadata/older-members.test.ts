import { expect, it } from 'vitest';
import type { Hello } from '../../../../src/core/messages.js';
import { METADATA_FORMAT } from '../../../../src/core/metadata/cluster-metadata.js';
import type { PeerLink } from '../../../../src/env/transport.js';
import { admitFormat } from '../../../../src/node/metadata/older-members.js';
import type { PeerDirectory } from '../../../../src/node/services.js';
import { clusterOfSize, idOf } from '../../../support/metadata/states.js';

const NEXT = METADATA_FORMAT + 1;

/** Has n1 check the next format, which n3 does not know. */
function admit(stateOfN3: 'up' | 'down'): Promise<string | undefined> {
  const linkTo: PeerDirectory['linkTo'] = (nodeId) => {
    const hello = nodeId === idOf(3) ? { name: 'n3', format: NEXT - 1 } : { format: NEXT };
    return { remote: () => hello as Hello } as PeerLink;
  };
  const parts: Parameters<typeof admitFormat>[0] = {
    ownId: idOf(1),
    peers: { linkTo } as PeerDirectory,
    liveness: { stateOf: (nodeId) => (nodeId === idOf(3) ? stateOfN3 : 'up') },
  };
  return admitFormat(parts, clusterOfSize(3), NEXT);
}

it('a new format waits for a live member that does not know it', async () => {
  await expect(admit('up')).rejects.toThrow(/^n3 runs an older version/);
});

it('a new format does not wait for a member that is down, and ends the way back', async () => {
  expect(await admit('down')).toContain('cannot downgrade');
});
