import { utf8Decode } from '../../stdx/bytes.js';
import { errorReply, type ErrorReply } from '../reply.js';

/** A script's source, split from its first line `#!lua flags=...`. */
export interface Script {
  /** It keeps the shebang's line break, so that line numbers stay right. */
  readonly body: Uint8Array;
  /** Undefined without a shebang. */
  readonly mayWrite: boolean | undefined;
}

/** Only `no-writes` has an effect: kv has no memory limit, stale replicas or slots. */
const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
const HASH = 0x23;
const BANG = 0x21;
const LINE_FEED = 0x0a;
const LINE_BYTES_MAX = 1_024;

/** Reads the shebang of a script, if it has one. */
export function parseScript(source: Uint8Array): Script | ErrorReply {
  if (source[0] !== HASH || source[1] !== BANG) return { body: source, mayWrite: undefined };
  const end = source.indexOf(LINE_FEED);
  if (end < 0 || end > LINE_BYTES_MAX) return errorReply('ERR Invalid script shebang');
  const [engine = '', ...options] = utf8Decode(source.subarray(2, end)).trimEnd().split(/\s+/);
  if (engine.toLowerCase() !== 'lua')
    return errorReply(`ERR Could not find scripting engine '${engine}'`);
  let mayWrite = true;
  for (const option of options) {
    if (!option.startsWith('flags='))
      return errorReply(`ERR Unknown lua shebang option: ${option}`);
    const flags = option === 'flags=' ? [] : option.slice('flags='.length).split(',');
    const unknown = flags.find((flag) => !FLAGS.includes(flag));
    if (unknown !== undefined)
      return errorReply(`ERR Unexpected flag in script shebang: ${unknown}`);
    if (flags.includes('no-writes')) mayWrite = false;
  }
  return { body: source.subarray(end), mayWrite };
}
