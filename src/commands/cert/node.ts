import { Args } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { document } from '../../cli/output/lines.js';
import type { Authority } from '../../cli/security/authority.js';
import { Contexts } from '../../cli/security/contexts.js';
import { ISSUE_FLAGS } from '../../cli/security/find-authority.js';
import { issuedLines } from '../../cli/security/render-certificates.js';
import { issueForServer } from '../../cli/security/server-certificate.js';
import { formatAddress } from '../../stdx/address.js';

/** Issues a node's certificate. */
export default class CertNode extends BaseCommand {
  static override readonly summary = "issue or renew a node's certificate";

  static override readonly description = `List every name and address by which clients reach the node, including the one it advertises. Loopback is always covered. Without hosts, a renewal keeps the previous ones.

Copy ca.crt, node.crt and node.key to the node's --tls-dir. A running node loads them without a restart.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n1 n1.example.org 10.0.0.11',
    '<%= config.bin %> <%= command.id %> n1 --out /etc/kv/tls --lifetime 90d',
  ];

  static override readonly args = {
    name: Args.string({ description: "the node's name", required: true, ignoreStdin: true }),
    host: Args.string({
      description: 'host names and IP addresses',
      multiple: true,
      ignoreStdin: true,
    }),
  };

  static override readonly flags = ISSUE_FLAGS;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CertNode);
    const contexts = new Contexts(process.env);
    const { authority, issued, hosts, notes } = await issueForServer('node', args, flags);
    await learnHost(contexts, authority, hosts);
    await this.print({
      cluster: issued.cluster,
      result: issued,
      text: () => document(issuedLines(issued)),
    });
    for (const note of notes) await this.note(note);
  }
}

/** Adds the node to the context that came with the authority, so that commands can find it. */
async function learnHost(
  contexts: Contexts,
  { cluster, view }: Authority,
  hosts: readonly string[],
): Promise<void> {
  const context = contexts.all.get(cluster);
  const host = hosts.find((one) => !one.startsWith('*'));
  if (context?.automatic !== true || context.ca !== view.file || host === undefined) return;
  const endpoints = [...new Set([...context.endpoints, formatAddress({ host, port: 7400 })])];
  contexts.all.set(cluster, { ...context, endpoints });
  await contexts.save();
}
