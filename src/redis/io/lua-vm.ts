import { readFileSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { assert } from '../../stdx/assert.js';
import type { StopReason } from '../scripts/script-runner.js';
import { decodeBulk, encodeArgs } from './lua-codec.js';
import { PRELUDE, PRELUDE_TABLES, RUN_SCRIPT } from './lua-prelude.js';

/** All that Lua can reach. A method may throw to end the run, and the script cannot catch that. */
export interface LuaHost {
  /** Returns the result of `encodeReply`. */
  call(args: readonly Uint8Array[]): Uint8Array;
  log(level: number, text: Uint8Array): void;
  setProtocol(version: number): void;
  sha1(bytes: Uint8Array): string;
}

/** Ends a run that has reached a limit. */
export class LuaStop extends Error {
  readonly reason: StopReason;

  constructor(reason: StopReason) {
    super(`the script was stopped: ${reason}`);
    this.reason = reason;
  }
}

/** The exports of the engine. Results are a pointer and a length, written to the first argument. */
interface Engine {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly __indirect_function_table: { get(index: number): (a: number, b: number) => void };
  __wasm_call_ctors(): void;
  set_compat(flags: number): void;
  set_limits(fuel: number, replyBytes: number, argBytes: number): void;
  init(): number;
  alloc(bytes: number): number;
  eval_with_args(...resultScriptArgsAndKeyCount: readonly number[]): void;
  setThrew(threw: number, value: number): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(pointer: number): void;
}

/** Node.js has this global, but only the DOM library declares it. */
declare const WebAssembly: {
  Module: { new (bytes: Uint8Array): object; imports(module: object): readonly { name: string }[] };
  Instance: new (module: object, imports: object) => { readonly exports: Engine };
  RuntimeError: new () => Error;
};

const ENGINE_FILE = new URL('redis_lua.wasm', import.meta.url);
/** Emscripten implements a Lua error by throwing through JavaScript. */
const LONG_JUMP = new Error('a Lua error');
/** Enables `os.clock` and the alias `server`. */
const VALKEY_GLOBALS = 0b110;
const FUEL_MAX = 0xffff_ffff;
/** The offset of a Lua table's read-only flag. */
const READ_ONLY_AT = 8;
/** The engine's state after the prelude lies below this address. */
const STATE_BYTES_MAX = 1024 * 1024;
const STACK_BYTES = 64 * 1024;
/** The C stack grows into static data without a trap. Writing to its last part shows an overflow. */
const STACK_GUARD = Buffer.alloc(4096);

/**
 * The Lua 5.1 of `lua-redis-wasm`, without the package's Emscripten runtime: every import for files
 * fails. Each run starts from the same saved memory, so it cannot change the next one.
 */
export class LuaVm {
  readonly #module = new WebAssembly.Module(readFileSync(ENGINE_FILE));
  readonly #saved: Uint8Array;
  readonly #stackTop: number;
  #engine = this.#instantiate();
  #memory = Buffer.from(this.#engine.memory.buffer);
  #host: LuaHost | undefined;

  constructor() {
    const engine = this.#engine;
    this.#stackTop = engine.emscripten_stack_get_current();
    engine.__wasm_call_ctors();
    engine.set_compat(VALKEY_GLOBALS);
    engine.set_limits(FUEL_MAX, 0, 0);
    assert(engine.init() === 0, 'Lua starts');
    const flags = PRELUDE_TABLES.map((table) => {
      const address = this.#eval(`return tostring(${table}):sub(8)`, encodeArgs([]), 0);
      return Number(address.toString()) + READ_ONLY_AT;
    });
    assert(
      flags.every((at) => this.#memory[at] === 1),
      'the global tables are read-only',
    );
    for (const at of flags) this.#memory[at] = 0;
    const install = "assert(loadstring(ARGV[1], '=kv'))() ARGV[1] = nil collectgarbage() return ''";
    this.#eval(install, encodeArgs([Buffer.from(PRELUDE)]), 0);
    for (const at of flags) this.#memory[at] = 1;
    // The allocator's last word of bookkeeping ends in zeros.
    const end = this.#memory.subarray(0, STATE_BYTES_MAX).findLastIndex((byte) => byte !== 0) + 64;
    this.#saved = new Uint8Array(this.#memory.subarray(0, end));
  }

  /** Returns the result of `RUN_SCRIPT`. `args` are in the engine's encoding. @throws LuaStop */
  run(host: LuaHost, args: Uint8Array, keyCount: number): Buffer {
    this.#host = host;
    this.#memory.set(this.#saved);
    this.#engine._emscripten_stack_restore(this.#stackTop);
    try {
      const result = this.#eval(RUN_SCRIPT, args, keyCount);
      if (!this.#hasOverflowed()) return result;
    } catch (error) {
      // An overflow can cause any error, and must not end the thread that other scripts wait for.
      const isTrap = error instanceof WebAssembly.RuntimeError || error instanceof RangeError;
      if (!isTrap && !this.#hasOverflowed()) throw error;
    } finally {
      this.#host = undefined;
    }
    throw new LuaStop('stack');
  }

  /** Gives back the memory that a greedy script has touched. */
  shrink(): void {
    this.#engine = this.#instantiate();
    this.#memory = Buffer.from(this.#engine.memory.buffer);
  }

  #hasOverflowed(): boolean {
    const bottom = this.#stackTop - STACK_BYTES;
    return !STACK_GUARD.equals(this.#memory.subarray(bottom, bottom + STACK_GUARD.length));
  }

  #eval(script: string, args: Uint8Array, keyCount: number): Buffer {
    const result = this.#engine.alloc(8);
    const source = Buffer.from(script);
    this.#engine.eval_with_args(
      result,
      this.#put(source),
      source.length,
      this.#put(args),
      args.length,
      keyCount,
    );
    const at = this.#memory.readUInt32LE(result);
    const length = this.#memory.readUInt32LE(result + 4);
    const reply = decodeBulk(this.#memory.subarray(at, at + length));
    // The prelude catches every error of a script, unless its memory was overwritten.
    if (reply === undefined) throw new LuaStop('stack');
    return reply;
  }

  #put(bytes: Uint8Array): number {
    const at = this.#engine.alloc(bytes.length);
    this.#memory.set(bytes, at);
    return at;
  }

  #return(result: number, bytes: Uint8Array): void {
    this.#memory.writeUInt32LE(bytes.length === 0 ? 0 : this.#put(bytes), result);
    this.#memory.writeUInt32LE(bytes.length, result + 4);
  }

  /** Copies the arguments of a command: a count, then each with its length. */
  #argsAt(start: number): readonly Uint8Array[] {
    const args: Uint8Array[] = [];
    for (let left = this.#memory.readUInt32LE(start), at = start + 4; left > 0; left--) {
      const end = at + 4 + this.#memory.readUInt32LE(at);
      args.push(new Uint8Array(this.#memory.subarray(at + 4, end)));
      at = end;
    }
    return args;
  }

  #instantiate(): Engine {
    const refuse = (): never => {
      throw new LuaStop('stack');
    };
    const refused = WebAssembly.Module.imports(this.#module).map(
      ({ name }) => [name, refuse] as const,
    );
    const env = {
      ...Object.fromEntries(refused),
      ...this.#hostImports(),
      ...this.#runtimeImports(),
    };
    return new WebAssembly.Instance(this.#module, { env, wasi_snapshot_preview1: env }).exports;
  }

  #hostImports(): object {
    return {
      host_redis_props: (result: number) => {
        this.#return(result, new Uint8Array(0));
      },
      host_redis_pcall: (result: number, at: number) => {
        this.#return(result, this.#host?.call(this.#argsAt(at)) ?? new Uint8Array(0));
      },
      host_sha1hex: (result: number, at: number, length: number) => {
        this.#return(
          result,
          Buffer.from(this.#host?.sha1(this.#memory.subarray(at, at + length)) ?? ''),
        );
      },
      host_redis_log: (level: number, at: number, length: number) =>
        this.#host?.log(level, this.#memory.subarray(at, at + length)),
      host_redis_setresp: (version: number) => this.#host?.setProtocol(version),
    };
  }

  #runtimeImports(): object {
    return {
      emscripten_resize_heap: () => {
        throw new LuaStop('memory');
      },
      clock_time_get: (_clock: number, _precision: bigint, at: number) => {
        this.#memory.writeBigUInt64LE(BigInt(Math.round(performance.now() * 1e6)), at);
        return 0;
      },
      _emscripten_throw_longjmp: () => {
        throw LONG_JUMP;
      },
      invoke_vii: (index: number, a: number, b: number) => {
        const engine = this.#engine;
        const stack = engine.emscripten_stack_get_current();
        try {
          engine.__indirect_function_table.get(index)(a, b);
        } catch (error) {
          if (error !== LONG_JUMP) throw error;
          engine._emscripten_stack_restore(stack);
          engine.setThrew(1, 0);
        }
      },
    };
  }
}
