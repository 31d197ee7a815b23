import { createHash } from 'node:crypto';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { DATA_LIMITS } from '../data/data-limits.js';
import { KeyDraft, type Entry } from '../data/key-draft.js';
import type { MissingKeys } from '../data/prepared-script.js';
import { callFromScript } from '../data/script-call.js';
import { isErrorReply, type Reply } from '../reply.js';
import { SCRIPT_LIMITS } from '../scripts/script-limits.js';
import { encodeScriptError, numberText } from '../scripts/script-reply.js';
import type { ScriptLog, ScriptOutcome } from '../scripts/script-runner.js';
import { encodeReply } from './lua-codec.js';
import { LuaStop, type LuaHost, type LuaVm } from './lua-vm.js';
import type { PackedJob } from './packed-job.js';

const NUMBER = 'n'.charCodeAt(0);
const ERROR = '-'.charCodeAt(0);
/** A run that looks ahead may have so many keys for each command before its first missing key, and for two more. */
const KEYS_PER_COMMAND = 8;

/** Ends a run that needs more keys. */
class KeysMissing extends Error {
  readonly missing: MissingKeys;

  constructor(missing: MissingKeys) {
    super('the script uses keys that were not read');
    this.missing = missing;
  }
}

/** Runs a job on this thread. The caller must limit its time. */
export function runLua(vm: LuaVm, job: PackedJob): ScriptOutcome {
  const host = new DraftHost(job);
  try {
    const result = vm.run(host, job.args, job.keyCount);
    return host.missing ?? host.outcomeOf(result);
  } catch (error) {
    if (error instanceof KeysMissing) return error.missing;
    if (!(error instanceof LuaStop)) throw error;
    vm.shrink();
    return host.missing ?? { kind: 'stopped', reason: error.reason };
  }
}

/** Runs the commands of one script on a draft. */
class DraftHost implements LuaHost {
  readonly #job: PackedJob;
  readonly #draft: KeyDraft | undefined;
  /** What was read, and the keys that are taken for missing. */
  readonly #entries: Map<string, Entry | undefined>;
  readonly #missing: Uint8Array[] = [];
  /** The commands that have run on values that were read. */
  #certain = 0;
  readonly #logs: ScriptLog[] = [];
  #protocol = 2;
  #lastCommand: Uint8Array | undefined;
  /** The latest error for a limit of kv, and whether the script has called a command since. */
  #refusal: { readonly text: string; isLast: boolean } | undefined;

  constructor(job: PackedJob) {
    this.#job = job;
    const entries = (this.#entries = new Map(job.basis?.entries));
    this.#draft = job.basis && new KeyDraft({ ...job.basis, entries }, { isScript: true });
  }

  /** If the script has used keys that were not read, nothing else of its run counts. */
  get missing(): MissingKeys | undefined {
    return this.#missing.length === 0 ? undefined : { kind: 'missing-keys', keys: this.#missing };
  }

  call(sent: readonly Uint8Array[]): Uint8Array {
    if (this.#draft === undefined) return encodeReply(null, this.#protocol);
    const kinds = sent[sent.length - 1]!;
    const args = sent
      .slice(0, -1)
      .map((arg, at) =>
        kinds[at] === NUMBER ? utf8Encode(numberText(new DataView(arg.buffer).getFloat64(0))) : arg,
      );
    this.#lastCommand = args[0];
    let reply = callFromScript(this.#draft, args, this.#job);
    for (; isMissingKeys(reply); reply = callFromScript(this.#draft, args, this.#job))
      this.#takeForMissing(reply.keys);
    if (this.#missing.length === 0) this.#certain += 1;
    if (isErrorReply(reply) && reply.isKvLimit === true)
      this.#refusal = { text: reply.text, isLast: true };
    else if (this.#refusal !== undefined) this.#refusal.isLast = false;
    return encodeReply(reply, this.#protocol);
  }

  /** A wrong guess can lead a script to keys that it never needs, so their number is bounded. @throws KeysMissing */
  #takeForMissing(keys: readonly Uint8Array[]): void {
    const max = Math.min(DATA_LIMITS.keys, KEYS_PER_COMMAND * (this.#certain + 2));
    const hasRoom = this.#job.looksAhead === true && this.#entries.size + keys.length <= max;
    if (hasRoom || this.#missing.length === 0) for (const key of keys) this.#missing.push(key);
    if (!hasRoom) throw new KeysMissing({ kind: 'missing-keys', keys: this.#missing });
    for (const key of keys) this.#entries.set(byteText(key), undefined);
  }

  log(level: number, text: Uint8Array): void {
    if (this.#logs.length < SCRIPT_LIMITS.logLines)
      this.#logs.push({ level, text: utf8Decode(text.subarray(0, SCRIPT_LIMITS.logBytes)) });
  }

  setProtocol(version: number): void {
    this.#protocol = version;
  }

  sha1(bytes: Uint8Array): string {
    return createHash('sha1').update(bytes).digest('hex');
  }

  outcomeOf(result: Buffer): ScriptOutcome {
    const kind = result.toString('latin1', 0, 1);
    const rest = result.subarray(1);
    if (kind === 'I') return { kind: 'invalid', message: rest.toString() };
    if (kind === 'L') throw new LuaStop('reply');
    const reply =
      kind === 'R' ? new Uint8Array(rest) : encodeScriptError(this.#errorOf(rest.toString()));
    const isRefused = this.#isRefused(reply);
    const changes = isRefused ? [] : [...(this.#draft?.changes.values() ?? [])];
    return { kind: 'ended', reply, changes, isRefused, logs: this.#logs };
  }

  /** Whether a limit of kv ended the script, which may have caught the error and passed it on. */
  #isRefused(reply: Uint8Array): boolean {
    if (reply[0] !== ERROR) return false;
    const text = utf8Decode(reply);
    const refusal = this.#refusal;
    if (text.includes("attempt to call field 'acl_check_cmd'")) return true;
    return refusal !== undefined && (refusal.isLast || text.includes(refusal.text));
  }

  #errorOf(described: string): string {
    const [, line = '0', text = `ERR ${described}`] = /^(\d+) (.*)$/s.exec(described) ?? [];
    return `${text} script: on @user_script:${Number(line) || this.#tailCallLine()}.`;
  }

  /** Lua keeps no line for `return redis.call(...)`, so this finds the likeliest in the source. */
  #tailCallLine(): number {
    const command = byteText(this.#lastCommand?.subarray(0, 32) ?? new Uint8Array(0)).toLowerCase();
    const lines = byteText(this.#job.body).toLowerCase().split('\n');
    const isCall = (line: string): boolean => /return (redis|server)\./.test(line);
    const named = lines.findIndex((line) => isCall(line) && line.includes(command));
    return Math.max(0, named < 0 ? lines.findIndex(isCall) : named) + 1;
  }
}

function isMissingKeys(reply: Reply | MissingKeys): reply is MissingKeys {
  return (
    typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind === 'missing-keys'
  );
}
