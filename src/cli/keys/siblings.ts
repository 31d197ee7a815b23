import type { KvClient, ReadOptions } from '../../client/client.js';
import type { GetResult } from '../../client/get-result.js';
import { KvError } from '../../core/errors.js';
import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { formatSize } from '../../stdx/size.js';
import { timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { showKey } from '../output/show-key.js';

/** Control characters other than tabs and line endings. A lone carriage return could hide text. */
const CONTROL = /[^\P{Cc}\t\n\r]|\r(?!\n)/u;

/** Reads a key. @throws KvError KV_WRONG_MODE unless its namespace is in siblings mode */
export async function readSiblings(
  client: KvClient,
  key: Uint8Array,
  options: ReadOptions,
): Promise<GetResult> {
  const result = await client.get(key, options);
  if (result.context !== undefined) return result;
  throw new KvError(
    'KV_WRONG_MODE',
    `namespace ${options.namespace ?? 'default'} is not in siblings mode: choose one that is with -n`,
  );
}

/** Formats a line such as `cart:9 has 3 siblings`. */
export function siblingCount(key: Uint8Array, { values }: GetResult): string {
  return `${showKey(key)} has ${values.length === 1 ? '1 value' : `${values.length} siblings`}`;
}

/** Lists siblings under numbered headings. Values are indented, so none can imitate a heading. */
export function siblingLines(
  { values }: GetResult,
  hex: boolean,
  { paint }: RenderOptions,
): readonly string[] {
  return values.flatMap(({ value, version, expiresAtMs }, i) => {
    const text = hex ? undefined : utf8DecodeStrict(value);
    const isText = text !== undefined && !CONTROL.test(text);
    const facts = [
      `${formatSize(value.length)}${isText ? '' : ' as hex'}`,
      ...(version === undefined ? [] : [`written ${timeText(version.ms)}`]),
      ...(expiresAtMs === undefined ? [] : [`expires ${timeText(expiresAtMs)}`]),
    ];
    return [
      ...(i === 0 ? [] : ['']),
      `${paint('bold', `sibling ${i + 1}`)}  ${paint('dim', facts.join('  '))}`,
      ...(isText ? text.split('\n') : [value.toHex()]).map((line) => `  ${line}`),
    ];
  });
}
