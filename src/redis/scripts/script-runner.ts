import type { Change, KeyDraftBasis } from '../data/key-draft.js';
import type { MissingKeys } from '../data/prepared-script.js';

/** One run of a script. */
export interface ScriptJob {
  /** Lua source, without a shebang. */
  readonly body: Uint8Array;
  /** KEYS, then ARGV. */
  readonly args: readonly Uint8Array[];
  readonly keyCount: number;
  /** Without a basis, the script is only compiled. */
  readonly basis: KeyDraftBasis | undefined;
  readonly isReadOnly: boolean;
  /** At a key that was not read, it goes on as if that were missing, only to find further keys. */
  readonly looksAhead?: boolean | undefined;
  /** Stands for the connection. The thread serves connections in rotation, so a long pipeline delays only itself. */
  readonly client: object;
}

/** A line from `redis.log`. Levels run from 0 (debug) to 3 (warning). */
export interface ScriptLog {
  readonly level: number;
  readonly text: string;
}

/** The limit that a script reached. `busy` means that it got no thread in time, and `crash` that its thread died. */
export type StopReason = 'time' | 'memory' | 'stack' | 'reply' | 'busy' | 'crash';

export type ScriptOutcome =
  /** As in Redis, the changes stand even if the script then raised an error of its own. */
  | {
      readonly kind: 'ended';
      /** See `decodeScriptReply`. One buffer crosses threads much faster than many values. */
      readonly reply: Uint8Array;
      readonly changes: readonly Change[];
      /** A limit of kv has ended the script, so it has no changes. */
      readonly isRefused: boolean;
      readonly logs: readonly ScriptLog[];
    }
  | MissingKeys
  | { readonly kind: 'invalid'; readonly message: string }
  | { readonly kind: 'stopped'; readonly reason: StopReason };

/** Runs Lua. It is an interface because the simulator may load neither threads nor the engine. */
export interface ScriptRunner {
  /** Always resolves, in bounded time. No run can affect another. */
  run(job: ScriptJob): Promise<ScriptOutcome>;
  close(): Promise<void>;
}
