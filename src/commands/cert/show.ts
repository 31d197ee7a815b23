import { existsSync, statSync } from 'node:fs';
import { Args } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { certificatesIn } from '../../cli/security/authority.js';
import { certificateView } from '../../cli/security/certificate-view.js';
import { AUTHORITY_FLAGS, findAuthority } from '../../cli/security/find-authority.js';
import { certificateTable } from '../../cli/security/render-certificates.js';
import { readCertificates } from '../../host/security/pem-files.js';

/** Lists certificates on this machine. */
export default class CertShow extends BaseCommand {
  static override readonly summary = 'show certificates and when they expire';

  static override readonly description = `Reads only local files. Use -o wide for paths and fingerprints.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> /etc/kv/tls',
    '<%= config.bin %> <%= command.id %> app.crt --json',
  ];

  static override readonly args = {
    path: Args.string({
      description: 'a PEM file or a directory [default: the authority and all that it issued]',
      ignoreStdin: true,
    }),
  };

  static override readonly flags = AUTHORITY_FLAGS;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CertShow);
    const path = args.path ?? findAuthority(flags);
    const certificates =
      existsSync(path) && statSync(path).isDirectory()
        ? certificatesIn(path)
        : readCertificates(path).map((one) => certificateView(one, path));
    await this.print({
      result: { certificates },
      text: (options) =>
        document(
          certificates.length > 0
            ? certificateTable(certificates, options)
            : [`no .crt files in ${cleanText(path)}`],
        ),
    });
  }
}
