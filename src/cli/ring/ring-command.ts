import type { CommandResult } from '../base-command.js';
import { ClientCommand, type ConnectionFlags } from '../client-command.js';
import { fetchRing } from './fetch-ring.js';
import { ringSnapshot, type RingSnapshot } from './ring-snapshot.js';

/** A command that computes its result locally from one node's view of the ring. */
export abstract class RingCommand extends ClientCommand {
  /** @throws KvError */
  protected async snapshot(flags: ConnectionFlags): Promise<RingSnapshot> {
    return ringSnapshot(await this.withClient(flags, (client) => fetchRing(client)));
  }

  protected async printRing(
    { cluster, viewedFrom, atMs, warnings }: RingSnapshot,
    result: Pick<CommandResult, 'result' | 'text'>,
  ): Promise<void> {
    await this.print({ cluster, viewedFrom, atMs, warnings, ...result });
  }
}
