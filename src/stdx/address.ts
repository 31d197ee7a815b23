export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Formats `host:port`, with brackets around an IPv6 address, so that it can be parsed again. */
export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Removes the prefix with which a socket on `[::]` shows an IPv4 address. */
export function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
