import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

interface Connection {
  readonly dialled: Socket;
  readonly onward: Socket;
  isFlowing: boolean;
}

/**
 * A proxy before one node's peer port. A cut holds bytes back in both directions and closes nothing,
 * as TCP does while its packets are lost.
 */
export class PeerProxy {
  readonly #connections = new Set<Connection>();
  readonly #server = createServer({ noDelay: true, allowHalfOpen: true });
  #port = 0;
  #cutPids: readonly number[] = [];

  /** Listens on a free port of `host`, and forwards to the same port of `target`. */
  async listen(host: string, target: string): Promise<number> {
    await once(this.#server.listen(0, host), 'listening');
    const { port } = this.#server.address() as AddressInfo;
    this.#port = port;
    this.#server.on('connection', (dialled) => {
      const onward = connect({ host: target, port, noDelay: true, allowHalfOpen: true });
      const connection = { dialled, onward, isFlowing: false };
      this.#connections.add(connection);
      dialled.on('error', () => onward.destroy());
      onward.on('error', () => dialled.destroy());
      onward.on('close', () => this.#connections.delete(connection));
      this.#apply([connection]);
    });
    return port;
  }

  /** Cuts the connections of exactly these processes, also later ones. Returns how many are cut now. */
  cut(pids: readonly number[]): number {
    this.#cutPids = pids;
    this.#apply([...this.#connections]);
    return [...this.#connections].filter(({ isFlowing }) => !isFlowing).length;
  }

  close(): void {
    this.#server.close();
    for (const { dialled, onward } of this.#connections) {
      dialled.destroy();
      onward.destroy();
    }
  }

  #apply(connections: readonly Connection[]): void {
    const cut = this.#cutPids.length === 0 ? [] : portsOf(this.#cutPids, this.#port);
    for (const connection of connections) {
      const { dialled, onward } = connection;
      const isFlowing = !cut.includes(dialled.remotePort ?? 0);
      if (isFlowing === connection.isFlowing) continue;
      connection.isFlowing = isFlowing;
      if (isFlowing) dialled.pipe(onward).pipe(dialled);
      else {
        dialled.unpipe(onward);
        onward.unpipe(dialled);
      }
    }
  }
}

/** The ports from which these processes have dialled `port`. All dial from the same address. */
function portsOf(pids: readonly number[], port: number): readonly number[] {
  const inodes = new Set<number>();
  for (const dir of pids.map((pid) => `/proc/${pid}/fd`).filter(existsSync))
    for (const fd of readdirSync(dir)) {
      const stats = statSync(`${dir}/${fd}`, { throwIfNoEntry: false });
      if (stats?.isSocket() === true) inodes.add(stats.ino);
    }
  const hex = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'latin1')
    .split('\n')
    .filter((line) => line.includes(hex))
    .map((line) => line.trim().split(/ +/))
    .filter((fields) => inodes.has(Number(fields[9])))
    .map(([, local = '']) => parseInt(local.slice(-4), 16));
}
