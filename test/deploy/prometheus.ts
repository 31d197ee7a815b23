import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../src/stdx/assert.js';
import { textOf } from '../support/docs/pages.js';
import type { Stage } from '../support/processes/stage.js';
import { unusedAddress } from '../support/processes/unused-address.js';
import { tool } from './tools.js';

/** One series of an instant query. */
export interface Sample {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [atSeconds: number, value: string];
}

/** A rule as the HTTP API describes it. */
export interface Rule {
  readonly name: string;
  readonly query: string;
  readonly health: string;
  readonly alerts?: readonly {
    readonly state: string;
    readonly annotations: Readonly<Record<string, string>>;
  }[];
}

/** A Prometheus server with the example configuration and the rules, both sped up. */
export class Prometheus {
  readonly #address: string;

  private constructor(address: string) {
    this.#address = address;
  }

  /** Scrapes routers, and nodes over TLS with the files in `tls/` of the stage's directory. */
  static async start(
    stage: Stage,
    targets: Readonly<Record<'nodes' | 'routers', readonly string[]>>,
  ): Promise<Prometheus> {
    const config = textOf('deploy/prometheus/prometheus.yml')
      .replaceAll('15s', '500ms')
      .replace(/\[n1\.example.*/, JSON.stringify(targets.nodes))
      .replace(/\[r1\.example.*/, JSON.stringify(targets.routers))
      .replace(/^( +)# (?=scheme:|tls_config:| +\w+_file:)/gm, '$1');
    assert(!/^[^#\n]*example\.com/m.test(config), "Prometheus contacts only the test's nodes");
    const rules = textOf('deploy/prometheus/kv-rules.yml').replace(/ for: \w+/g, ' for: 1s');
    writeFileSync(join(stage.dir, 'prometheus.yml'), config);
    writeFileSync(join(stage.dir, 'kv-rules.yml'), rules);
    const address = await unusedAddress();
    const server = stage.run([
      tool('prometheus'),
      `--config.file=${join(stage.dir, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(stage.dir, 'tsdb')}`,
      `--web.listen-address=${address}`,
    ]);
    await server.line(/Server is ready to receive web requests/);
    return new Prometheus(address);
  }

  async query(query: string): Promise<readonly Sample[]> {
    return ((await this.get('query', { query })) as { result: Sample[] }).result;
  }

  async rules(): Promise<readonly Rule[]> {
    const { groups } = (await this.get('rules')) as { groups: { rules: Rule[] }[] };
    return groups.flatMap(({ rules }) => rules);
  }

  /** Returns the data of an API call. Rejects with the server's error, such as a syntax error. */
  async get(path: string, parameters: Readonly<Record<string, string>> = {}): Promise<unknown> {
    const search = new URLSearchParams(parameters).toString();
    const response = await fetch(`http://${this.#address}/api/v1/${path}?${search}`, {
      signal: AbortSignal.timeout(10_000),
    });
    const { data, error } = (await response.json()) as { data: unknown; error?: string };
    if (error !== undefined) throw new Error(`${error} in ${JSON.stringify(parameters)}`);
    return data;
  }
}
