import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { describedEndpoint } from '../../cli/member-endpoint.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { auditSettingLines } from '../../cli/security/render-audit.js';
import { changeLines } from '../../cli/setting-change.js';
import { AUDITED_DATA, AUDITED_KEYS } from '../../core/security/audit-views.js';

/** Shows or changes which data operations are audited. */
export default class SecurityAudit extends ClientCommand {
  static override readonly summary = 'show or set what the audit log records';

  static override readonly description = `Changes and refusals are always recorded. Reads and writes are recorded on request, by the node that coordinates them. Values are never recorded.

A change applies to the whole cluster, and needs an admin over TLS.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --data writes',
    '<%= config.bin %> <%= command.id %> --data all --keys plain',
    '<%= config.bin %> <%= command.id %> --data off',
  ];

  static override readonly flags = {
    data: Flags.option({ summary: 'data operations to record', options: AUDITED_DATA })(),
    keys: Flags.option({
      summary: 'how to record keys; hashed until you change it',
      options: AUDITED_KEYS,
    })(),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(SecurityAudit);
    await this.withClient(flags, async (client) => {
      const described = await client.describe();
      const send = ({ data, keys }: Partial<typeof flags>) =>
        client.askNode(describedEndpoint(described), (node, ms) => {
          return node.changeAudit({ data, keys }, ms);
        });
      const before = await send({});
      const sets = (flags.data ?? flags.keys) !== undefined;
      const setting = sets ? await send(flags) : before;
      const previous = { data: before.data, keys: before.keys };
      const lines = changeLines(previous, { data: setting.data, keys: setting.keys });
      const next = setting.data === 'off' ? 'kv events --audit' : 'kv events --audit --data';
      await this.print({
        cluster: described.cluster,
        viewedFrom: described.name,
        result: sets ? { ...setting, previous } : setting,
        text: (options) =>
          document([...lines, ...auditSettingLines(setting), ...adviceLines([next], options)]),
      });
    });
  }
}
