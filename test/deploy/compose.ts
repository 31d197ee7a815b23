import { chownSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { textOf } from '../support/docs/pages.js';
import { endOf, outputOf, type Variables } from './sandbox.js';
import { commandsOf, type Member, type Site } from './site.js';

/** The keys that the test acts on. The schema check covers their types. */
interface Service {
  readonly image: string;
  readonly hostname: string;
  readonly command?: readonly string[];
  readonly environment: Variables;
  readonly volumes?: readonly string[];
  readonly tmpfs: readonly string[];
  readonly ports: readonly string[];
}

export const COMPOSE_FILE = 'deploy/compose.yaml';

export const INSECURE_FILE = 'deploy/compose.insecure.yaml';

function servicesIn(file: string): Readonly<Record<string, Service>> {
  return (parse(textOf(file), { merge: true }) as { services: Record<string, Service> }).services;
}

export const SERVICES = servicesIn(COMPOSE_FILE);

interface Container extends Member {
  /** Runs a script once, with the service's volumes, and with `readable` mounted too. */
  once(script: string, readable: Variables): Promise<string>;
}

/** Returns the containers once the manual's commands have installed their certificates. */
export async function securedMembers(site: Site): Promise<readonly Member[]> {
  const members = composeMembers(site);
  const calls = site.directory(0o755);
  // Records the input and the command of each `docker compose run --rm -T SERVICE COMMAND`.
  const docker = `docker() { [ "$2" != run ] || { cat >/tmp/$5.in; echo "\${*:6}" >/tmp/$5.sh; }; }`;
  const manual = commandsOf('docs/operating/deployment.md#the-image-and-compose').split('\n');
  await site.shell([docker, ...manual.slice(0, -1)].join('\n'), { '/tmp': calls });
  for (const [at, name] of Object.keys(SERVICES).entries())
    await members[at]!.once(`sh /mnt/${name}.sh </mnt/${name}.in`, { '/mnt': calls });
  return members;
}

/** Returns the containers of the Compose file, or of both files: three nodes, and then the router. */
export function composeMembers(site: Site, { isInsecure = false } = {}): readonly Container[] {
  const { image } = site;
  const overrides = isInsecure ? servicesIn(INSECURE_FILE) : {};
  const volumes = new Map<string, string>();
  /** A new volume gets the owner and mode of the image's directory. */
  const mount = (text: string): readonly [string, string] => {
    const [name = '', path = ''] = text.split(':');
    const { mode, uid, gid } = statSync(join(image.root, path));
    const dir = volumes.get(name) ?? site.directory(mode);
    chownSync(dir, uid, gid);
    volumes.set(name, dir);
    return [path, dir];
  };
  return Object.entries(SERVICES).map(([name, service]) => {
    let address = '';
    const env = { ...image.env, ...service.environment, ...overrides[name]?.environment };
    const run = (command: readonly string[], readable: Variables = {}) =>
      site.run(command, {
        env: listeningOn(address, env),
        readable,
        user: image.user,
        hostname: service.hostname,
        writable: Object.fromEntries([
          ...(service.volumes ?? []).map(mount),
          ...service.tmpfs.map((path) => [path, site.directory(0o1777)] as const),
        ]),
      });
    return {
      start: () => {
        address = site.network.publish(name);
        return run([...image.entrypoint, ...(service.command ?? image.command)]);
      },
      once: (script, readable) => outputOf(run(['sh', '-c', script], readable)),
      isReady: async () => (await endOf(run(image.healthCheck))).code === 0,
    };
  });
}

/** Containers share the test's network, so each listens on its own address instead of on all. */
export function listeningOn(address: string, env: Variables): Variables {
  return Object.fromEntries(
    Object.entries(env).map(([name, value]) => [name, value.replace('[::]', address)]),
  );
}
