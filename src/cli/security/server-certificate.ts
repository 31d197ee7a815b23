import { splitList } from '../../host/host-port.js';
import { cleanText } from '../output/show-key.js';
import { issueTime, type Authority, type IssuedCertificate } from './authority.js';
import { openAuthority } from './find-authority.js';
import { certificateHost, checkedName } from './names.js';

interface ServerArgs {
  readonly name: string;
  readonly host?: readonly string[] | undefined;
}

type IssueFlags = Parameters<typeof openAuthority>[0] & {
  readonly lifetime?: number | undefined;
  readonly out?: string | undefined;
};

export interface ServerCertificate {
  readonly authority: Authority;
  readonly issued: IssuedCertificate;
  readonly hosts: readonly string[];
  /** What the operator should know or do next. */
  readonly notes: readonly string[];
}

/** Issues or renews the certificate of a node or router. Without hosts, it keeps the previous ones. */
export async function issueForServer(
  kind: 'node' | 'router',
  args: ServerArgs,
  flags: IssueFlags,
): Promise<ServerCertificate> {
  const holder = { kind, name: checkedName(kind, args.name) };
  const given = (args.host ?? []).flatMap(splitList).map(certificateHost);
  const authority = openAuthority(flags);
  const before = authority.latest(holder)?.hosts ?? [];
  const hosts = given.length > 0 ? given : before.map(certificateHost);
  const issued = await authority.issue(
    { ...holder, hosts, lifetimeMs: flags.lifetime, nowMs: await issueTime() },
    flags.out,
  );
  const notes = authority.warnings.map(cleanText);
  const dropped = before.filter((host) => !issued.hosts.includes(host));
  if (dropped.length > 0) notes.push(`it no longer covers ${dropped.join(', ')}`);
  if (hosts.length === 0)
    notes.push(`no host was given, so only clients on the ${kind}'s machine will accept it`);
  if (flags.out === undefined) notes.push(`copy the three files to the ${kind}'s --tls-dir`);
  return { authority, issued, hosts, notes };
}
