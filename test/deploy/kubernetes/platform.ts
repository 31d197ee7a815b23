import { execFileSync } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { onTestFinished } from 'vitest';
import { RELEASE_0_3_0 } from '../../support/processes/earlier-build.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { buildsParent, checkoutImage } from '../image.js';
import { Site } from '../site.js';
import { tool } from '../tools.js';
import { ControlPlane } from './control-plane.js';

/** Links to a program of the checkout, as sandboxes see it. */
export function linkProgram(path: string, link: string): void {
  symlinkSync(join('/project', relative(ROOT, path)), link);
}

/** Starts Kubernetes without machines. The operator has kubectl, Helm, and `~/old-*.yaml` of 0.3.0. */
export async function startPlatform(): Promise<{ site: Site; plane: ControlPlane }> {
  const stage = new Stage(buildsParent());
  onTestFinished(() => stage.clear());
  const site = await Site.create(stage, await checkoutImage(stage));
  for (const name of ['kubectl', 'helm'])
    linkProgram(tool(name), join(site.image.root, 'usr/local/bin', name));
  for (const file of ['kv.yaml', 'router.yaml']) {
    const show = ['show', `${RELEASE_0_3_0}:deploy/kubernetes/${file}`];
    const text = execFileSync('git', show, { cwd: ROOT, encoding: 'utf8' });
    writeFileSync(join(site.home, `old-${file}`), text.replace('image: kv', 'image: kv:0.3.0'));
  }
  writeFileSync(join(site.home, 'values.yaml'), '');
  const plane = new ControlPlane(site);
  await plane.start();
  return { site, plane };
}
