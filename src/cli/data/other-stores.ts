import { fromBase64 } from '../keys/keys.js';
import { namesIn } from './columns.js';
import { Undecided } from './file-errors.js';
import type { Fields } from './rows.js';

/** A store whose JSON export has values in base64, and may leave an empty one out. */
export interface OtherStore {
  readonly name: string;
  /** The fields by which its rows are recognised. */
  readonly marks: readonly string[];
  readonly value: string;
  readonly hasEncodedKeys?: boolean;
  /** A number that affects the key unless it is 0, and that kv cannot keep. */
  readonly lost: string;
}

const STORES: readonly OtherStore[] = [
  {
    name: 'etcd',
    marks: ['key', 'mod_revision'],
    value: 'value',
    hasEncodedKeys: true,
    lost: 'lease',
  },
  { name: 'Consul', marks: ['key', 'flags', 'value'], value: 'value', lost: 'flags' },
  // Its HTTP API.
  { name: 'Consul', marks: ['Key', 'Flags', 'Value'], value: 'Value', lost: 'Flags' },
];

/** Returns the store that probably wrote these rows. */
export function storeOf(sample: readonly Fields[]): OtherStore | undefined {
  const names = namesIn(sample);
  const store = STORES.find(({ marks }) => marks.every((name) => names.includes(name)));
  if (store === undefined || names.includes('valueEncoding')) return undefined;
  const encoded = sample.filter((fields) => {
    const text = fields.text(store.value) ?? '';
    return text.length % 4 === 0 && fromBase64(text) !== undefined;
  });
  return 2 * encoded.length > sample.length ? store : undefined;
}

/** Builds the refusal that names the flags that decode a store's export. */
export function undecoded(file: string, { name, hasEncodedKeys }: OtherStore): Undecided {
  const keyEncoding = hasEncodedKeys === true ? 'base64' : undefined;
  const flags = `${keyEncoding ? '--key-encoding base64 ' : ''}--value-encoding base64`;
  return new Undecided(
    `${file}: this looks like an export of ${name}, in base64: import it with --key key --value value ${flags} to decode it, or with utf8 to keep the text`,
    { key: 'key', value: 'value', keyEncoding, valueEncoding: 'base64' },
    'KV_USAGE',
  );
}
