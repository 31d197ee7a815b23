import { checkUserName } from '../../core/metadata/security-changes.js';
import { Authority, issueTime, type Issued } from './authority.js';
import { findAuthority, type AuthorityChoice } from './find-authority.js';

interface UserRequest extends AuthorityChoice {
  readonly name: string;
  readonly out?: string | undefined;
  readonly lifetime?: number | undefined;
}

/** Issues a user's certificate with an authority on this machine. @throws KvError */
export async function issueUserFiles(request: UserRequest): Promise<Issued> {
  const { name, out, lifetime: lifetimeMs } = request;
  checkUserName(name);
  const authority = new Authority(findAuthority(request));
  return await authority.issue({ kind: 'user', name, lifetimeMs, nowMs: await issueTime() }, out);
}
