import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { sizedNamespaces } from '../../cli/namespace/namespace-sizes.js';
import { renderNamespace } from '../../cli/namespace/render-namespaces.js';
import { unknownNamespace } from '../../core/metadata/namespaces.js';

/** Shows one namespace. */
export default class NamespaceShow extends ClientCommand {
  static override readonly summary = "show a namespace's settings";

  static override readonly examples = ['<%= config.bin %> <%= command.id %> orders'];

  static override readonly args = {
    name: Args.string({ description: 'namespace name', ignoreStdin: true, required: true }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NamespaceShow);
    const { cluster, viewedFrom, epoch, namespaces } = await this.withClient(
      flags,
      sizedNamespaces,
    );
    const namespace = namespaces.find(({ name }) => name === args.name);
    if (namespace === undefined)
      throw unknownNamespace(
        namespaces.map(({ name }) => name),
        args.name,
      );
    await this.print({
      cluster,
      viewedFrom,
      result: { epoch, namespace },
      text: (options) => renderNamespace(namespace, options),
    });
  }
}
