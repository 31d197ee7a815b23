import { openPeer } from '../../support/rpc/grpc-fixtures.js';

// A peer in its own process. It sends its port to its parent and exits when the parent does.
const peer = await openPeer('b');
process.once('disconnect', () => process.exit(0));
process.send?.(peer.address.port);
