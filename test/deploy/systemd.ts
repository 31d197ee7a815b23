import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { textOf } from '../support/docs/pages.js';
import type { StagedProcess } from '../support/processes/staged-process.js';
import { createEtc, endOf } from './sandbox.js';
import { commandsOf, type Member, type Site } from './site.js';

/** The name that stands for `kv-router.service`. Any other is an instance of `kv@.service`. */
const ROUTER = 'router';

/** Returns the words of a setting of the unit, for one instance. */
export function unitSetting(key: string, instance = ''): readonly string[] {
  const unit = instance === ROUTER ? 'kv-router' : 'kv@';
  const lines = textOf(`deploy/systemd/${unit}.service`).matchAll(
    new RegExp(`^${key}=(.*)$`, 'gm'),
  );
  return [...lines].flatMap(([, value = '']) => value.replaceAll('%i', instance).split(' '));
}

/** A machine on which the manual's commands have installed the unit for several nodes. */
export class Machine {
  readonly #site: Site;
  readonly #etc: string;
  /** The directories that the unit may write to. */
  readonly #writable: Record<string, string> = {};
  #user = '';
  #routerUser = '';

  constructor(site: Site) {
    this.#site = site;
    this.#etc = site.directory(0o755);
    createEtc(this.#etc);
    mkdirSync(join(this.#etc, 'systemd/system'), { recursive: true });
  }

  /** Runs a script as root, with this machine's `/etc`. */
  async shell(script: string): Promise<string> {
    return await this.#site.shell(script, {
      '/etc': this.#etc,
      '/run': this.#site.directory(0o755),
    });
  }

  /** Follows the manual for one node, whose certificates must be in the operator's home. */
  async install(name: string): Promise<Member> {
    const commands = commandsOf('docs/operating/deployment.md#systemd').replace(
      /(?<!systemd\/)n1/g,
      name,
    );
    await this.shell(`systemctl() { :; }\n${commands}`);
    const address = this.#site.network.publish(`${name}.example.com`);
    const file = join(this.#etc, `kv/${name}.toml`);
    const own = readFileSync(file, 'utf8').replace(/n1(?!\.example\.com:)/g, name);
    writeFileSync(file, own.replace('[::]', address));
    if (this.#user === '') await this.#createDirectories();
    return {
      start: () => this.run(name, unitSetting('ExecStart', name)),
      isReady: async () => (await endOf(this.run(name, ['kv', 'node', 'health']))).code === 0,
    };
  }

  /** Follows the manual for the router, whose certificates must be in the operator's home. */
  async installRouter(host: string): Promise<StagedProcess> {
    await this.shell(
      `systemctl() { :; }\n${commandsOf('docs/operating/deployment.md#routers-with-systemd')}`,
    );
    const file = join(this.#etc, 'kv/router.toml');
    const address = this.#site.network.publish(host);
    writeFileSync(file, readFileSync(file, 'utf8').replace('[::]', address));
    this.#routerUser = (await this.#idsOf(ROUTER)).join(':');
    return this.run(ROUTER, unitSetting('ExecStart', ROUTER));
  }

  /** Runs a command with an instance's user, variables, umask and directories. */
  run(name: string, command: readonly string[]): StagedProcess {
    const pairs = unitSetting('Environment', name).map((one) => one.split('=') as [string, string]);
    const prepare = `umask ${unitSetting('UMask', name).join()} && exec "$@"`;
    return this.#site.run(['sh', '-c', prepare, 'sh', ...command], {
      env: Object.fromEntries(pairs),
      user: name === ROUTER ? this.#routerUser : this.#user,
      cwd: unitSetting('WorkingDirectory', name).join(),
      writable: { '/tmp': this.#site.directory(0o1777), ...this.#writable },
      readable: { '/etc': this.#etc },
    });
  }

  async #idsOf(name: string): Promise<readonly [number, number]> {
    const [user, group] = [unitSetting('User', name).join(), unitSetting('Group', name).join()];
    const ids = await this.shell(`id -u ${user}; getent group ${group} | cut -d: -f3`);
    const [uid = NaN, gid = NaN] = ids.split('\n').map(Number);
    return [uid, gid];
  }

  async #createDirectories(): Promise<void> {
    const [uid, gid] = await this.#idsOf('');
    this.#user = `${uid}:${gid}`;
    const state = unitSetting('StateDirectory').map((name) => `/var/lib/${name}`);
    for (const path of [...state, ...unitSetting('ReadWritePaths')]) {
      const dir = this.#site.directory(0o750);
      chownSync(dir, uid, gid);
      this.#writable[path.replace(/^-/, '')] = dir;
    }
  }
}
