import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { badUsage, KvError } from '../../core/errors.js';
import { isWildcard, type HostPort } from '../../host/host-port.js';
import { TIMER_MAX_MS } from '../../host/system-clock.js';
import { formatAddress } from '../../stdx/address.js';
import { errorCode, errorMessage } from '../../stdx/as-error.js';
import { formatDuration } from '../../stdx/duration.js';

/** A node replies with one line. */
const BODY_LENGTH_MAX = 4096;
const hints = ['kv help node health'];

/**
 * Asks `/readyz` of the node that listens on an address, and returns the address that it dialled.
 * @throws KvError KV_NOT_READY, KV_UNREACHABLE, KV_NOT_A_KV_NODE; KV_USAGE for port 0
 */
export async function probeReadiness(listen: HostPort, timeoutMs: number): Promise<string> {
  if (listen.port === 0)
    throw badUsage(
      "port 0 lets the node pick any port: pass --http-listen with the address in the node's log",
    );
  // `[::]` accepts IPv4 too, and a container without IPv6 has no `::1`.
  const target = isWildcard(listen.host) ? { host: '127.0.0.1', port: listen.port } : listen;
  const address = formatAddress(target);
  const signal = AbortSignal.timeout(Math.min(Math.ceil(timeoutMs), TIMER_MAX_MS));
  const { status, line } = await fetchLine(target, signal).catch((cause: unknown) => {
    if (errorCode(cause).startsWith('HPE_')) throw notANode(address);
    const why = signal.aborted
      ? `no response in ${formatDuration(timeoutMs)}`
      : errorCode(cause) === 'ECONNREFUSED'
        ? 'connection refused'
        : errorMessage(cause);
    const message = `${address}: ${why}; check that the node runs with these settings`;
    throw new KvError('KV_UNREACHABLE', message, { cause, hints });
  });
  if (status === 503) throw new KvError('KV_NOT_READY', `${address} is not ready: ${line}`);
  if (status !== 200 || line !== 'ready') throw notANode(address);
  return address;
}

async function fetchLine(
  target: HostPort,
  signal: AbortSignal,
): Promise<{ readonly status: number | undefined; readonly line: string }> {
  const request = get({ ...target, path: '/readyz', agent: false, signal });
  // This is the documented argument of the event.
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  // From here on, reading the response reports the same failure.
  request.on('error', (error) => response.destroy(error));
  let body = '';
  for await (const text of response.setEncoding('utf8')) {
    body += String(text);
    if (body.length > BODY_LENGTH_MAX) break;
  }
  const [line = ''] = body.slice(0, BODY_LENGTH_MAX).split('\n');
  return { status: response.statusCode, line };
}

function notANode(address: string): KvError {
  const message = `${address} is not the HTTP port of a kv node: check --listen and --http-listen`;
  return new KvError('KV_NOT_A_KV_NODE', message, { hints });
}
