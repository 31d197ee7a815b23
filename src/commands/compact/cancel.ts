import CompactStop from './stop.js';

/** `kv compact stop`, under the verb that the other jobs use. */
export default class CompactCancel extends CompactStop {
  static override readonly hidden = false;
}
