import { Args } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { issueTime } from '../../cli/security/authority.js';
import { ISSUE_FLAGS, openAuthority } from '../../cli/security/find-authority.js';
import { issuedLines } from '../../cli/security/render-certificates.js';
import { checkUserName } from '../../core/security/security-changes.js';

/** Issues a user's certificate. */
export default class CertUser extends BaseCommand {
  static override readonly summary = "issue or renew a user's certificate";

  static override readonly description = `The certificate only proves the name. The user and its roles come from \`kv user create\`. Earlier certificates stay valid until they expire or are revoked.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> admin',
    '<%= config.bin %> <%= command.id %> app --out app-tls --lifetime 90d',
  ];

  static override readonly args = {
    name: Args.string({ description: "the user's name", required: true, ignoreStdin: true }),
  };

  static override readonly flags = ISSUE_FLAGS;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CertUser);
    checkUserName(args.name);
    const authority = openAuthority(flags);
    const issued = await authority.issue(
      { kind: 'user', name: args.name, lifetimeMs: flags.lifetime, nowMs: await issueTime() },
      flags.out,
    );
    await this.print({
      cluster: issued.cluster,
      result: issued,
      text: () => document(issuedLines(issued)),
    });
    for (const warning of authority.warnings) await this.note(cleanText(warning));
  }
}
