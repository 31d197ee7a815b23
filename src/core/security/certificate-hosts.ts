const LOOPBACK = new Set(['localhost', '127.0.0.1', '0:0:0:0:0:0:0:1']);

/** Lists the hosts in Node.js's text of a certificate's alternative names, except loopback. */
export function hostsIn(alternativeNames = ''): readonly string[] {
  return alternativeNames
    .split(', ')
    .flatMap((entry) => /^(?:DNS|IP Address):([\w.:*-]+)$/.exec(entry)?.[1] ?? [])
    .filter((host) => !LOOPBACK.has(host));
}
