import CompactStop from './stop.js';

/** `kv compact stop`, under the verb that the other jobs use. */
export default class CompactCancel extends CompactStop {
  static override readonly summary = 'cancel compactions; the same as kv compact stop';
}
