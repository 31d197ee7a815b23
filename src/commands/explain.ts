import { Args } from '@oclif/core';
import { BaseCommand } from '../cli/base-command.js';
import { allCodes, explained } from '../cli/errors/explained.js';
import { renderAlertRow, renderCodes, renderErrorRow } from '../cli/errors/render-error-row.js';

/** Explains an error or alert code. */
export default class Explain extends BaseCommand {
  static override readonly summary = 'explain an error or alert code and what to do next';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> KV_UNAVAILABLE',
    '<%= config.bin %> <%= command.id %> unavailable --json',
    '<%= config.bin %> <%= command.id %>',
  ];

  static override readonly args = {
    code: Args.string({
      description: 'code, with or without KV_; omit it to list all codes',
      ignoreStdin: true,
    }),
  };

  async run(): Promise<void> {
    const { args } = await this.parse(Explain);
    if (args.code === undefined) {
      const codes = allCodes();
      await this.print({ result: { codes }, text: (options) => renderCodes(codes, options) });
      return;
    }
    const row = explained(args.code);
    await this.print({
      result: row,
      text: (options) =>
        row.kind === 'error'
          ? renderErrorRow(row.code, row, options)
          : renderAlertRow(row.code, row, options),
    });
  }
}
