import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { KvError } from '../../core/errors.js';
import { BACKDATE_MS } from '../../core/security/certificate-times.js';
import { isHolderKind } from '../../core/security/security-state.js';
import { certificatesPem, keyPem, readPrivateKey } from '../../host/security/pem-files.js';
import { Authority, certificatesIn, issueTime, newAuthority, type Holder } from './authority.js';
import type { CertificateView } from './certificate-view.js';
import { saveFile } from './save-file.js';

/** Everyone trusts the new authority before it signs, and the old one until nobody uses it. */
export const ROTATION_STEPS = ['start', 'switch', 'finish'] as const;
type RotationStep = (typeof ROTATION_STEPS)[number];

const NEXT_KEY = 'ca-next.key';

/** Reads the progress from the files alone, so an interrupted step is simply run again. */
export function nextStep(authority: Authority): RotationStep {
  if (authority.trusted.length === authority.chain.length) return 'start';
  return isSwitched(authority) && outdated(authority).length === 0 ? 'finish' : 'switch';
}

/** Runs the next step of the rotation. @throws KvError */
export async function advanceRotation(authority: Authority): Promise<void> {
  const { dir, trusted, chain, cluster } = authority;
  switch (nextStep(authority)) {
    case 'start': {
      const { cert, key } = await newAuthority(cluster);
      await saveFile(join(dir, NEXT_KEY), key);
      await trust(dir, certificatesPem(trusted) + cert);
      break;
    }
    case 'switch':
      if (!isSwitched(authority)) await switchKey(authority);
      await reissue(new Authority(dir));
      break;
    case 'finish':
      await trust(dir, certificatesPem(chain));
      break;
  }
}

function isSwitched({ trusted, chain }: Authority): boolean {
  return chain.some((one) => one === trusted.at(-1));
}

/** Lists what the old authority issued. Other files, such as renamed copies, are left alone. */
function outdated(authority: Authority): readonly (CertificateView & Holder)[] {
  return certificatesIn(authority.dir).flatMap((one) => {
    const { kind, name, file } = one;
    if (!isHolderKind(kind) || one.authority === authority.view.name) return [];
    return authority.latest({ kind, name })?.file === file ? { ...one, kind } : [];
  });
}

/** Writes the authority's own `ca.crt` last, because that completes the step. */
async function trust(dir: string, pem: string): Promise<void> {
  const servers = certificatesIn(dir).filter(({ kind }) => kind === 'node' || kind === 'router');
  for (const place of [...servers.map(({ file }) => dirname(file)), dir])
    await saveFile(join(place, 'ca.crt'), pem);
}

/** Keeps the old authority in `retired/`, so that no step destroys a key. */
async function switchKey({ dir, trusted, signer, chain, pair }: Authority): Promise<void> {
  const file = join(dir, NEXT_KEY);
  const key = readPrivateKey(file);
  if (trusted.at(-1)?.checkPrivateKey(key) !== true)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `${file} is not the key of the last authority in ca.crt: remove that authority and start again`,
    );
  const retired = join(dir, 'retired', signer.serialNumber);
  await saveFile(join(retired, 'ca.key'), pair.key);
  await saveFile(join(retired, 'ca.crt'), certificatesPem(chain));
  await saveFile(join(dir, 'ca.key'), keyPem(key));
  await rm(file);
}

/** Keeps each certificate's hosts and lifetime, unless the old authority's end had cut it short. */
async function reissue(authority: Authority): Promise<void> {
  const nowMs = await issueTime();
  const ends = authority.trusted.map(({ validTo }) => Date.parse(validTo));
  for (const { kind, name, hosts, validFrom, expires } of outdated(authority)) {
    const endMs = Date.parse(expires);
    const lifetimeMs = ends.includes(endMs)
      ? undefined
      : endMs - Date.parse(validFrom) - BACKDATE_MS;
    await authority.issue({ kind, name, hosts, nowMs, lifetimeMs });
  }
}
