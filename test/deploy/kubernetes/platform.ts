import { execFileSync } from 'node:child_process';
import { chmodSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect } from 'vitest';
import { earlierBuild, LAST_RELEASE, RELEASES } from '../../support/processes/earlier-build.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { buildsParent, checkoutImage } from '../image.js';
import { commandsOf, Site } from '../site.js';
import { tool } from '../tools.js';
import { ControlPlane } from './control-plane.js';
import { Kubelet } from './kubelet.js';

const PREVIOUS = RELEASES[LAST_RELEASE];

/** Kubernetes for the tests of one file. */
export class Platform {
  readonly site: Site;
  readonly plane: ControlPlane;
  readonly images: Record<string, string>;
  #kubelet: Kubelet | undefined;

  private constructor(site: Site) {
    this.site = site;
    this.plane = new ControlPlane(site);
    this.images = { kv: join(site.image.root, 'usr/local/bin') };
  }

  /** The operator has kubectl, Helm, and the previous release's `~/old-kv.yaml` and `~/old-chart`. */
  static async create(): Promise<Platform> {
    const stage = new Stage(buildsParent());
    const site = await Site.create(stage, await checkoutImage(stage));
    for (const name of ['kubectl', 'helm'])
      linkProgram(tool(name), join(site.image.root, 'usr/local/bin', name));
    const git = (...words: string[]) => execFileSync('git', words, { cwd: ROOT });
    const manifest = String(git('show', `${PREVIOUS}:deploy/kubernetes/kv.yaml`));
    writeFileSync(
      join(site.home, 'old-kv.yaml'),
      manifest.replaceAll('image: kv', 'image: kv:old'),
    );
    const input = git('archive', '--prefix=old-chart/', `${PREVIOUS}:deploy/helm`);
    execFileSync('tar', ['-xf', '-', '-C', site.home], { input });
    writeFileSync(join(site.home, 'values.yaml'), '');
    return new Platform(site);
  }

  /** Starts Kubernetes without machines. */
  async start(runs: 'all' | 'hooks'): Promise<Kubelet> {
    await this.plane.start();
    this.#kubelet = new Kubelet(this, runs);
    return this.#kubelet;
  }

  /** Adds the previous release as the image `kv:old`. */
  async addOldImage(): Promise<void> {
    const [launcher, bin] = [await earlierBuild(PREVIOUS), this.site.directory(0o755)];
    chmodSync(join(launcher, '../..'), 0o755);
    linkProgram(launcher, join(bin, 'kv'));
    this.images['kv:old'] = bin;
  }

  /** Runs the commands of a section of the manual, or a slice of them. */
  manual(section: string, from?: number, to?: number): Promise<string> {
    return this.site.shell(linesOf(section).slice(from, to).join('\n'));
  }

  async clear(): Promise<void> {
    await this.#kubelet?.stop();
    await this.site.clear();
    expect(this.#kubelet?.errors ?? []).toEqual([]);
  }
}

/** Returns the commands of a section of the manual. */
export function linesOf(section: string): string[] {
  return commandsOf(`docs/operating/kubernetes.md#${section}`).split('\n');
}

/** Links to a program of the checkout, as sandboxes see it. */
function linkProgram(path: string, link: string): void {
  symlinkSync(join('/project', relative(ROOT, path)), link);
}
