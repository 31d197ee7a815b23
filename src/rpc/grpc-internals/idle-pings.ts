import type { Http2Session } from 'node:http2';
import type { Clock } from '../../env/clock.js';
import { KEEPALIVE_MS } from '../channel-options.js';

/**
 * One in this many pings is sent: every 45 or 55 s, within the minute after which many load
 * balancers close a connection. The listener waits longer, so it pings only clients that do not.
 */
const ONE_IN = { dialler: 9, listener: 11 };

const paced = new WeakSet<Http2Session>();

/**
 * Moves the keepalive timers of a gRPC server or transport onto the clock's shared wake-ups. There is
 * one for each connection, and gRPC reads this private field whenever it sets one.
 */
export function shareKeepaliveTimers(owner: object | undefined, clock: Clock): void {
  if (clock.sharedDelayMs === undefined || owner === undefined) return;
  const get = (): number | undefined => clock.sharedDelayMs?.(KEEPALIVE_MS);
  Object.defineProperty(owner, 'keepaliveTimeMs', { configurable: true, get });
}

/**
 * Lets few of gRPC's keepalive pings through while a connection is idle, and answers the others
 * locally. gRPC has only one interval, and counts an open stream as a call in progress.
 */
export function pingRarelyWhileIdle(
  session: Http2Session,
  side: keyof typeof ONE_IN,
  isBusy: () => boolean,
): void {
  if (paced.has(session)) return;
  paced.add(session);
  const ping = session.ping.bind(session);
  let skipped = 0;
  session.on('ping', () => (skipped = 0));
  session.ping = ((done: (error: Error | null) => void): boolean => {
    if (isBusy() || ++skipped >= ONE_IN[side]) {
      skipped = 0;
      return ping(done);
    }
    void Promise.resolve().then(() => done(null));
    return true;
  }) as Http2Session['ping'];
}
