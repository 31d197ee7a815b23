import { Readable } from 'node:stream';
import { RowError } from '../../../src/cli/data/file-errors.js';
import { openSource, type SourceOptions } from '../../../src/cli/data/import-source.js';
import { Input } from '../../../src/cli/data/input.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';

function streamOf(content: string | Buffer, chunkBytes: number): Readable {
  const bytes = Buffer.from(content);
  return Readable.from(
    Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, i) =>
      bytes.subarray(i * chunkBytes, (i + 1) * chunkBytes),
    ),
  );
}

/** Returns input that arrives in chunks of the given size. */
export function piped(content: string | Buffer, chunkBytes = 65_536, encoding?: string): Input {
  return new Input('input', streamOf(content, chunkBytes), { encoding });
}

/** Returns input with the name of a file. */
export function named(name: string, content: string | Buffer): Input {
  return new Input(name, streamOf(content, 65_536));
}

/** Returns `KEY VALUE` or `LINE: REASON` for each row. The key is the column `sku` by default. */
export async function read(
  content: string | Buffer | Input,
  options: SourceOptions = {},
): Promise<string[]> {
  const input =
    content instanceof Input ? content : piped(content, content.length < 500 ? 3 : 4099);
  const source = await openSource(input, { key: 'sku', ...options });
  const lines: string[] = [];
  for await (const rows of source.table.rows)
    for (const row of rows) {
      try {
        const { key, values } = source.recordOf(row);
        lines.push(`${utf8Decode(key)} ${utf8Decode(values[0]!.value)}`);
      } catch (error) {
        if (!(error instanceof RowError)) throw error;
        lines.push(`${row.line}: ${error.message}`);
      }
    }
  return lines;
}

/** Like `read`, with the warnings after the rows. */
export async function readAndWarn(
  content: string | Buffer | Input,
  options: SourceOptions = {},
): Promise<string[]> {
  const input = content instanceof Input ? content : piped(content, 61);
  return [...(await read(input, options)), ...input.warnings];
}
