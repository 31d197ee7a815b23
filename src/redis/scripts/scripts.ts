import { MalformedFields } from '../../core/fields.js';
import type { Clock } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { byteText } from '../../stdx/byte-text.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { formatSize } from '../../stdx/size.js';
import type { Args } from '../data/command.js';
import type { KeyDraftBasis } from '../data/key-draft.js';
import type { ScriptResult, PreparedScript } from '../data/prepared-script.js';
import { errorReply, isErrorReply, limitReply, type ErrorReply } from '../reply.js';
import { SCRIPT_LIMITS } from './script-limits.js';
import { decodeScriptReply } from './script-reply.js';
import type {
  ScriptJob,
  ScriptLog,
  ScriptOutcome,
  ScriptRunner,
  StopReason,
} from './script-runner.js';
import { parseScript, type Script } from './shebang.js';

export interface ScriptsParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly runner: ScriptRunner;
  /** Returns the digest in lower-case hex. */
  readonly sha1: (bytes: Uint8Array) => string;
}

interface Cached extends Script {
  readonly sha: string;
}

const SHA_LENGTH = 40;
const LOG_LEVELS = ['debug', 'debug', 'info', 'warn'] as const;
const STOPPED = 'ERR the script was stopped and wrote nothing:';
const STOPS: Readonly<Record<StopReason, string>> = {
  time: `${STOPPED} it ran for more than ${SCRIPT_LIMITS.runMs} ms`,
  memory: `${STOPPED} it needs more than ${formatSize(SCRIPT_LIMITS.memoryBytes)} of memory`,
  stack: `${STOPPED} its calls, patterns or data are nested too deeply`,
  reply: `${STOPPED} its reply exceeds ${formatSize(SCRIPT_LIMITS.replyBytes)}, ${SCRIPT_LIMITS.replyItems} items or ${SCRIPT_LIMITS.replyDepth} levels`,
  busy: 'ERR KV_OVERLOADED not applied: too many scripts are waiting; retry later',
  crash: 'ERR KV_INTERNAL not applied: the script engine failed; see the log of the listener',
};

/** The scripts of one listener: their cache, and the functions that run them. */
export class Scripts {
  readonly #parts: ScriptsParts;
  readonly #cache = new LruCache<string, Cached>({
    maxEntries: SCRIPT_LIMITS.cachedScripts,
    maxBytes: SCRIPT_LIMITS.cachedBytes,
    sizeOf: ({ body }) => body.length,
  });
  readonly #runs: Counter;
  readonly #misses: Counter;
  readonly #stops: ReadonlyMap<string, Counter>;
  #logWindow = { untilMs: -Infinity, lines: 0 };

  constructor(parts: ScriptsParts) {
    const { metrics } = parts;
    this.#parts = parts;
    this.#runs = metrics.counter({
      name: 'kv_redis_script_runs_total',
      help: 'Runs of Lua scripts. A script runs again after a conflict, or to read an undeclared key.',
    });
    this.#misses = metrics.counter({
      name: 'kv_redis_script_misses_total',
      help: 'Calls by digest that got NOSCRIPT.',
    });
    const stopsFor = (reason: string): Counter =>
      metrics.counter({
        name: 'kv_redis_scripts_stopped_total',
        help: 'Lua scripts that wrote nothing because of time, memory, stack, reply, busy or crash.',
        labels: { reason },
      });
    this.#stops = new Map(Object.keys(STOPS).map((reason) => [reason, stopsFor(reason)]));
    metrics.gaugeFrom(
      { name: 'kv_redis_scripts_cached', help: 'Lua scripts in the cache of this listener.' },
      () => this.#cache.size,
    );
  }

  /** See `PrepareScript`. */
  prepare(args: Args, client: object): PreparedScript | ErrorReply {
    const name = byteText(args[0]!).toLowerCase();
    const script = name.startsWith('evalsha') ? this.#find(args[1]!) : this.#add(args[1]!);
    if (isErrorReply(script)) return script;
    const isReadOnly = name.endsWith('_ro');
    if (isReadOnly && script.mayWrite === true)
      return errorReply('ERR Can not execute a script with write flag using *_ro command.');
    const job = {
      body: script.body,
      args: args.slice(3),
      keyCount: Number(byteText(args[2]!)),
      isReadOnly: isReadOnly || script.mayWrite === false,
      client,
    };
    let stopped: ScriptResult | undefined;
    let looksAhead: boolean | undefined;
    const run = (basis: KeyDraftBasis): Promise<ScriptOutcome> => {
      this.#runs.inc();
      return this.#parts.runner.run({ basis, looksAhead, ...job });
    };
    return async (basis) => {
      // A neighbour's conflict must not give an endless script another second.
      if (stopped !== undefined) return stopped;
      let outcome = await run(basis);
      // It may have reached its limit only because a key that it took for missing exists.
      if (looksAhead === true && outcome.kind === 'stopped') {
        looksAhead = false;
        outcome = await run(basis);
      }
      if (outcome.kind === 'missing-keys') looksAhead ??= true;
      const result = this.#resultOf(script, outcome);
      if (outcome.kind === 'stopped') stopped = result;
      return result;
    };
  }

  /** Caches a script at once, for the commands behind it in a pipeline. Returns its digest. */
  async load(source: Uint8Array, client: ScriptJob['client']): Promise<string | ErrorReply> {
    const script = this.#add(source);
    if (isErrorReply(script)) return script;
    const job = { body: script.body, args: [], keyCount: 0, basis: undefined, isReadOnly: true };
    const result = this.#resultOf(script, await this.#parts.runner.run({ client, ...job }));
    return result.kind === 'done' && isErrorReply(result.reply) ? result.reply : script.sha;
  }

  has(sha: Uint8Array): boolean {
    return this.#cache.has(nameOf(sha));
  }

  flush(): void {
    this.#cache.clear();
  }

  close(): Promise<void> {
    return this.#parts.runner.close();
  }

  #find(sha: Uint8Array): Cached | ErrorReply {
    const script = this.#cache.get(nameOf(sha));
    if (script !== undefined) return script;
    this.#misses.inc();
    return errorReply('NOSCRIPT No matching script.');
  }

  #add(source: Uint8Array): Cached | ErrorReply {
    if (source.length > SCRIPT_LIMITS.sourceBytes)
      return limitReply(
        `ERR a script can have at most ${formatSize(SCRIPT_LIMITS.sourceBytes)}; pass data as arguments`,
      );
    const sha = this.#parts.sha1(source);
    const known = this.#cache.get(sha);
    if (known !== undefined) return known;
    // The source may be a view of a connection's much larger buffer.
    const parsed = parseScript(new Uint8Array(source));
    if (isErrorReply(parsed)) return parsed;
    const script = { sha, ...parsed };
    this.#cache.set(sha, script);
    return script;
  }

  #resultOf({ sha }: Cached, outcome: ScriptOutcome): ScriptResult {
    switch (outcome.kind) {
      case 'missing-keys':
        return outcome;
      case 'invalid':
        this.#cache.delete(sha);
        return failed(errorReply(`ERR Error compiling script (new function): ${outcome.message}`));
      case 'stopped':
        return this.#stopped(outcome.reason);
      case 'ended':
        for (const line of outcome.logs) this.#log(sha, line);
        try {
          const reply = decodeScriptReply(outcome.reply);
          if (outcome.isRefused && isErrorReply(reply)) return failed(limitReply(reply.text));
          return { kind: 'done', reply, changes: outcome.changes };
        } catch (error) {
          if (!(error instanceof MalformedFields)) throw error;
          this.#parts.log.error('a script returned a malformed result', { script: sha });
          return this.#stopped('crash');
        }
    }
  }

  #stopped(reason: StopReason): ScriptResult {
    this.#stops.get(reason)?.inc();
    return failed(limitReply(STOPS[reason]));
  }

  #log(sha: string, { level, text }: ScriptLog): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs >= this.#logWindow.untilMs) this.#logWindow = { untilMs: nowMs + 1_000, lines: 0 };
    if (this.#logWindow.lines++ >= SCRIPT_LIMITS.logLines) return;
    this.#parts.log[LOG_LEVELS[level] ?? 'warn']('a script logged a line', { script: sha, text });
  }
}

function nameOf(sha: Uint8Array): string {
  return sha.length === SHA_LENGTH ? byteText(sha).toLowerCase() : '';
}

function failed(reply: ErrorReply): ScriptResult {
  return { kind: 'done', reply, changes: [] };
}
