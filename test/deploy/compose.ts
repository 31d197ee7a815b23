import { chownSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { textOf } from '../support/docs/pages.js';
import { endOf, type Variables } from './sandbox.js';
import type { Member, Site } from './site.js';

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

export const { services: SERVICES } = parse(textOf(COMPOSE_FILE), { merge: true }) as {
  readonly services: Readonly<Record<string, Service>>;
};

/** Returns the containers of the Compose file: three nodes, and then the router. */
export function composeMembers(site: Site): readonly Member[] {
  const { image } = site;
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
    const run = (command: readonly string[]) =>
      site.run(command, {
        env: listeningOn(address, { ...image.env, ...service.environment }),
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
