import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { ROOT } from '../support/processes/staged-process.js';

/** The programs of the virtual environment that `scripts/install/install-deploy-tools.sh` creates. */
const VENV_BIN = join(ROOT, '.cache/venv/bin');

/** Programs from the system, with their Debian packages. */
const SYSTEM_TOOLS: Readonly<Record<string, string>> = {
  bwrap: 'bubblewrap',
  ip: 'iproute2',
  nsenter: 'util-linux',
  prometheus: 'prometheus',
  promtool: 'prometheus',
  setpriv: 'util-linux',
  'systemd-analyze': 'systemd',
  unshare: 'util-linux',
};

/**
 * Returns the path of a program from the system, or else from those in `.cache/`.
 * @throws Error with one line that says what to install
 */
export function tool(name: string): string {
  const debian = SYSTEM_TOOLS[name];
  const system = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/sbin'];
  const isConda = /^(?:kube|helm$|etcd$)/.test(name);
  const found = (
    debian === undefined ? [isConda ? join(ROOT, '.cache/kubernetes/bin') : VENV_BIN] : system
  )
    .map((folder) => join(folder, name))
    .find((path) => existsSync(path));
  if (found !== undefined) return found;
  const own = isConda
    ? 'it into .cache/kubernetes/bin'
    : 'test/deploy/requirements.txt into .cache/venv';
  const what = debian === undefined ? own : `the Debian package ${debian}`;
  throw new Error(
    `${name} is missing: run scripts/install/install-deploy-tools.sh, or install ${what}`,
  );
}

/** Returns a path among the packages of `test/deploy/consumer/package.json`, such as Jest. */
export function consumerTool(path: string): string {
  const found = join(ROOT, '.cache/consumer/node_modules', path);
  if (!existsSync(found))
    throw new Error(`${path} is missing: run scripts/install/install-deploy-tools.sh`);
  return found;
}
