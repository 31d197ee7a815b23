import { fork, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { kill } from './kv-process.js';
import { Stage, type CommandEnd } from './stage.js';
import { environmentOf, ROOT, type SpawnOptions } from './staged-process.js';

/** These commands take over their process, and the launcher itself handles these flags. */
const NEEDS_PROCESS =
  /(?:^| )(?:node start|router|dev|shell|dashboard|--version|-V|--(?:no-)?color)\b/;
/** Node.js or the launcher reads these variables when it starts. */
const READ_AT_START = /^(?:NODE|UV)_|COLOR$/;

/**
 * A stage whose `command` and `json` reuse a process, because starting one costs more than most
 * commands. Concurrent commands get a process each. Use `fresh` or `kv` to test the process itself.
 */
export class WarmStage extends Stage {
  readonly #hosts: ChildProcess[] = [];
  readonly #idle: ChildProcess[] = [];

  override async command(
    args: readonly string[],
    options: Omit<SpawnOptions, 'home'> = {},
  ): Promise<CommandEnd> {
    const { env = {}, stdin, launcher, nodeOptions } = options;
    if (
      (stdin ?? launcher ?? nodeOptions) !== undefined ||
      NEEDS_PROCESS.test(args.join(' ')) ||
      Object.keys(env).some((name) => READ_AT_START.test(name))
    )
      return await this.fresh(args, options);
    const host = this.#idle.pop() ?? this.#startHost();
    const end = await runIn(host, args, { ...options, home: this.dir });
    if (host.connected) this.#idle.push(host);
    return end;
  }

  /** Runs `kv` in a new process until it exits. */
  fresh(args: readonly string[], options: Omit<SpawnOptions, 'home'> = {}): Promise<CommandEnd> {
    return super.command(args, options);
  }

  override async clear(): Promise<void> {
    await Promise.all(this.#hosts.map(kill));
    await super.clear();
  }

  #startHost(): ChildProcess {
    const host = fork(new URL('command-host.mjs', import.meta.url), {
      execArgv: [],
      env: environmentOf({ home: this.dir }),
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#hosts.push(host);
    return host;
  }
}

/** The host ends each output with a marker and the exit code, unless the command ends the host. */
async function runIn(
  host: ChildProcess,
  args: readonly string[],
  options: SpawnOptions,
): Promise<CommandEnd> {
  const marker = randomUUID();
  const ending = new RegExp(`${marker}(\\d+)\\n$`);
  host.send({ args, marker, env: environmentOf(options), cwd: options.cwd ?? ROOT });
  const read = async (name: 'stdout' | 'stderr') => {
    let text = '';
    for await (const chunk of host[name]!.setEncoding('utf8').iterator({
      destroyOnReturn: false,
    })) {
      text += String(chunk);
      const end = ending.exec(text);
      if (end !== null) return { text: text.slice(0, end.index), code: Number(end[1]) };
    }
    if ((host.exitCode ?? host.signalCode) === null) await once(host, 'exit');
    if (host.connected) host.disconnect();
    return { text, code: host.exitCode };
  };
  const [out, err] = await Promise.all([read('stdout'), read('stderr')]);
  return { code: out.code, signal: host.signalCode, stdout: out.text, stderr: err.text };
}
