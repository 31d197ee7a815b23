/**
 * The start of the `user-agent` of `kv` commands. A node at its limit on clients keeps a few places
 * for them, so that an operator can still connect.
 */
export const COMMAND_AGENT = 'kv-command';
