import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, vi } from 'vitest';
import { shellQuote } from '../../../src/stdx/shell-words.js';
import {
  commandLinesOf,
  isTypedProgram,
  printedBy,
  type Example,
} from '../../support/docs/pages.js';
import { exitCodeOf, isShown, stepsOf, type Step } from '../../support/docs/transcript.js';
import { finish, installClient, unpackRelease } from '../../support/processes/installed-kv.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../../support/processes/staged-process.js';
import { endLocalCluster, recordedState } from './local-cluster.js';

/** Lines of scripts that need a terminal, never end, or have placeholders. */
const LINE_NOT_RUN = /^kv (?:dashboard|hints purge|whoami --user)|--follow|--worker/;

/** Fits a script to the cluster's ports, and to a shell that cannot answer prompts. */
const SCRIPT_CHANGES: readonly (readonly [RegExp, string])[] = [
  [/HOST:PORT/, `$(node -p "require('$(ls $HOME/tmp/drill/*/state.json)').nodes[0].listen")`],
  [/^kv namespace drop (\S+)(?=$| +#)/, '$& --confirm $1'],
  [/^kv namespace alter .* --replication \S+/, '$& --yes'],
  [/^kv user create app /, '$&--no-password '],
];

/** These change nothing, and the reader waits a moment for the state that they show. */
const VIEW =
  /^kv (?:status|latency|hints list|ring owners|dc list|security status|storage show)|^curl|--dry-run/;
/** What `npm start` runs. */
const START = 'exec kv dev';
const PATIENCE = { timeout: 40_000, interval: 1000 };
export const PASSWORD = 'correct-horse';

interface RunOptions {
  /** Commands that bring about what the text around the example assumes. */
  readonly setUp: string | undefined;
  readonly figuresVary: boolean;
  /** Whether the text says to press `L` in the dashboard first. */
  readonly needsTraffic: boolean;
}

/** Someone who has installed the package in a project, and follows the manual with `kv dev`. */
export class Reader {
  /** The nodes that transcripts have started in the background. */
  readonly addedNodes: StagedProcess[] = [];
  /** Commands find a secure local cluster by themselves, and only then log in as its admin. */
  isSecure = false;
  readonly #stage = new Stage();
  readonly #devDir = join(this.#stage.dir, 'kv/dev');
  #project = '';

  /** Installs both packages, starts the cluster, and checks the programs as strict TypeScript. */
  async install(examples: readonly Example[]): Promise<void> {
    const { dir } = this.#stage;
    const project = (this.#project = await unpackRelease(this.#stage));
    mkdirSync(join(dir, 'bin'));
    symlinkSync(join(project, 'node_modules/kv/bin/run.js'), join(dir, 'bin/kv'));
    symlinkSync(join(project, 'node_modules/kv/examples'), join(dir, 'examples'));
    // Elsewhere, because npm would remove the package that it did not install.
    await installClient(this.#stage, join(dir, 'client'));
    symlinkSync(
      join(dir, 'client/node_modules/kv-client'),
      join(project, 'node_modules/kv-client'),
    );
    await this.#start(START).line(/serving until Ctrl-C/);

    for (const [at, { code }] of examples.filter(isTypedProgram).entries())
      writeFileSync(join(project, `example-${at}.ts`), code);
    const checks = { strict: true, exactOptionalPropertyTypes: true, noEmit: true };
    const compilerOptions = { module: 'nodenext', target: 'es2022', ...checks };
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
    writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
    const tsc = [process.execPath, join(ROOT, 'node_modules/typescript-native/bin/tsc')];
    expect(await finish(this.#stage, [...tsc, '-p', project])).toMatchObject({ code: 0 });
  }

  async run(example: Example, { setUp, figuresVary, needsTraffic }: RunOptions): Promise<void> {
    const { language } = example;
    if (needsTraffic) await this.#startTraffic();
    if (setUp !== undefined) await this.shell(setUp);
    if (language === 'sh') await this.#runScript(example);
    else if (language === 'console') await this.#runTranscript(example, figuresVary);
    else await this.#runProgram(example);
  }

  /** Runs a script that must succeed, and returns its output. */
  async shell(script: string): Promise<string> {
    const shell = this.#start(script);
    expect((await shell.ended).code, `${script}\n${shell.stdout}`).toBe(0);
    return shell.stdout;
  }

  async leave(): Promise<void> {
    for (const dir of ['tmp/drill/old', 'tmp/drill/new', 'kv/dev'])
      await endLocalCluster(join(this.#stage.dir, dir));
    await this.#stage.clear();
    if (this.#project !== '') rmSync(this.#project, { recursive: true, force: true });
  }

  get #node(): string {
    return recordedState(this.#devDir).nodes[0]?.listen ?? '';
  }

  /** Sends what `L` does, until the test ends. */
  async #startTraffic(): Promise<void> {
    const traffic = this.#start('exec kv dev --load');
    onTestFinished(async () => {
      await traffic.stop();
    });
    await traffic.line(/^sending \d+ operations a second/);
  }

  /** Stops at a line whose exit code is not 0, or not the one that its comment announces. */
  async #runScript(example: Example): Promise<void> {
    const checked = commandLinesOf(example)
      .filter((line) => !LINE_NOT_RUN.test(line))
      .map((line) => {
        const fitted = SCRIPT_CHANGES.reduce((text, [from, to]) => text.replace(from, to), line);
        return `${fitted}\n[ $? = ${exitCodeOf(line)} ] || { echo ${shellQuote(`failed: ${line}`)}; exit 1; }`;
      });
    await this.shell(['set -o pipefail', ...checked].join('\n'));
  }

  async #runTranscript(example: Example, figuresVary: boolean): Promise<void> {
    for (const step of stepsOf(example)) {
      const { command } = step;
      const check = (output: string): void => {
        const report = `$ ${command}\n${output}\nThe page shows:\n${step.shown}`;
        expect(isShown(output, step.shown, { figuresVary }), report).toBe(true);
      };
      const outputOf = (): Promise<string> => this.#outputOf(step);
      if (command.endsWith('&')) this.addedNodes.push(this.#start(`exec ${command.slice(0, -1)}`));
      else if (VIEW.test(command)) await vi.waitFor(async () => check(await outputOf()), PATIENCE);
      else check(await outputOf());
    }
  }

  async #outputOf({ command }: Step): Promise<string> {
    const shell = this.#start(command);
    expect((await shell.ended).code, `$ ${command}\n${shell.stdout}`).toBe(exitCodeOf(command));
    return shell.stdout.replaceAll(this.#stage.dir, '');
  }

  async #runProgram(example: Example): Promise<void> {
    const file = join(this.#project, 'hello.mjs');
    const address = /n1\.example\.org|127\.0\.0\.1:7401/g;
    writeFileSync(file, example.code.replace(address, this.#node));
    const output = await this.shell(`KV_PASSWORD=${PASSWORD} node '${file}'`);
    expect(output).toBe(printedBy(example));
  }

  /** Moves the pages' directories into the stage, and their ports to those of the cluster. */
  #start(script: string): StagedProcess {
    const { dir } = this.#stage;
    const fitted = script
      .replace(/ \/(?=tmp\/)/g, ' $HOME/')
      .replace(/127\.0\.0\.1:(?:7401|9401|7500)/g, (address) => {
        const { nodes, router } = recordedState(this.#devDir);
        const own = { 7401: nodes[0]?.listen, 9401: nodes[0]?.http, 7500: router?.listen };
        return Object.entries(own).find(([port]) => address.endsWith(port))?.[1] ?? address;
      });
    const isLocal = this.isSecure || script === START;
    const env = {
      PATH: `${dir}/bin:${process.env['PATH'] ?? ''}`,
      ...(!isLocal && { KV_ENDPOINTS: this.#node }),
    };
    return this.#stage.run(['bash', '-c', `exec 2>&1\n${fitted}`], { env, cwd: dir });
  }
}
