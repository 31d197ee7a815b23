/** The start of the `user-agent` of `kv` commands, for which a full node keeps a few places. */
export const COMMAND_AGENT = 'kv-command';
