import { Args } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { document } from '../../cli/output/lines.js';
import { ISSUE_FLAGS } from '../../cli/security/find-authority.js';
import { issuedLines } from '../../cli/security/render-certificates.js';
import { issueForServer } from '../../cli/security/server-certificate.js';

/** Issues a router's certificate. */
export default class CertRouter extends BaseCommand {
  static override readonly summary = "issue or renew a router's certificate";

  static override readonly description = `List every name and address by which clients reach the routers, including the load balancer's. Loopback is always covered. Without hosts, a renewal keeps the previous ones. Several routers can share one certificate.

Copy ca.crt, router.crt and router.key to the router's --tls-dir. A running router loads them without a restart. Protect the key: it can read and write all data.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> edge kv.example.org',
    '<%= config.bin %> <%= command.id %> edge --out /etc/kv/tls --lifetime 90d',
  ];

  static override readonly args = {
    name: Args.string({
      description: 'a name for the audit log and for revocation',
      required: true,
      ignoreStdin: true,
    }),
    host: Args.string({
      description: 'host names and IP addresses',
      multiple: true,
      ignoreStdin: true,
    }),
  };

  static override readonly flags = ISSUE_FLAGS;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CertRouter);
    const { issued, notes } = await issueForServer('router', args, flags);
    await this.print({
      cluster: issued.cluster,
      result: issued,
      text: () => document(issuedLines(issued)),
    });
    for (const note of notes) await this.note(note);
  }
}
