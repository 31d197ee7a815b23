const ENDING = /_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT_\d+_(?:TCP|UDP|SCTP)(?:_\w+)?)$/;
const ADDRESS = /^(?:tcp|udp|sctp):\/\//;

/**
 * Whether Kubernetes injected this variable for a Service. A Service named `kv-node` gives every
 * container `KV_NODE_SERVICE_HOST`, `KV_NODE_PORT` and others. For `..._PORT`, the value
 * distinguishes it from a misspelt setting.
 */
export function isOfService(variable: string, text: string): boolean {
  return ENDING.test(variable) || (variable.endsWith('_PORT') && ADDRESS.test(text));
}
