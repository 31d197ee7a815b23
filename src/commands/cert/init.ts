import { join, resolve } from 'node:path';
import { Flags } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { Authority } from '../../cli/security/authority.js';
import { adminFiles, NO_CONTEXT } from '../../cli/security/config-dir.js';
import { Contexts } from '../../cli/security/contexts.js';
import { authoritiesDir, AUTHORITY_FLAGS } from '../../cli/security/find-authority.js';
import { checkedName } from '../../cli/security/names.js';
import { issuedLines } from '../../cli/security/render-certificates.js';
import { contextView } from '../../cli/security/render-contexts.js';
import { ADMIN_USER } from '../../core/security/security-state.js';

/** Creates a cluster's authority, its first certificate and a context. */
export default class CertInit extends BaseCommand {
  static override readonly summary = "create a cluster's authority and the admin's certificate";

  static override readonly description = `Whoever holds the authority's key, ca.key, controls the cluster: keep it off the nodes, and back it up. An existing authority is never overwritten.

Also saves a context with the cluster's name that logs in as admin, and selects it unless another is selected.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> --name prod',
    '<%= config.bin %> <%= command.id %> --name prod --no-use --authority /media/vault/prod',
  ];

  static override readonly flags = {
    name: Flags.string({
      required: true,
      helpValue: 'CLUSTER',
      summary: "the cluster's name; for a running cluster, the name in its status",
    }),
    authority: AUTHORITY_FLAGS.authority,
    use: Flags.boolean({
      allowNo: true,
      default: true,
      summary: 'select the new context if none is selected',
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(CertInit);
    const name = checkedName('cluster', flags.name);
    const dir = resolve(flags.authority ?? join(authoritiesDir(), name));
    const contexts = new Contexts(process.env);
    const authority = await Authority.create(dir, name);
    const admin = await authority.issue({ kind: 'user', name: ADMIN_USER, nowMs: Date.now() });
    const isNew = name !== NO_CONTEXT && !contexts.all.has(name);
    if (isNew) {
      contexts.all.set(name, {
        endpoints: ['127.0.0.1:7400'],
        ...adminFiles(dir),
        automatic: true,
      });
      if (flags.use) contexts.current ??= name;
      await contexts.save();
    }
    const context = isNew ? contextView(contexts, name) : undefined;
    const saved =
      context?.current === true
        ? `commands now use the context ${name}: TLS, as admin`
        : `saved the context ${name}, but did not select it`;
    await this.print({
      cluster: name,
      result: { dir, authority: authority.view, admin, context },
      text: (options) =>
        document([
          `created the authority of cluster ${name}, valid until ${authority.view.expires.slice(0, 10)}`,
          `  key          ${cleanText(join(dir, 'ca.key'))}`,
          '               back it up, and keep it off the nodes',
          ...issuedLines(admin),
          isNew ? saved : `the context ${name} already exists, and was not changed`,
          ...adviceLines(['kv help cert node'], options),
        ]),
    });
  }
}
