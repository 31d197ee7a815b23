/** What one operation cost at one size. */
export interface SizeRow {
  /** The operation, such as `miss` or `repair of one key`. */
  readonly operation: string;
  /** The size in words, such as `95,000 records a slot`. */
  readonly size: string;
  /** Costs by unit, such as `{ entries: 12, 'bytes read': 4096, opens: 1, ms: 0.4 }`. */
  readonly costs: Readonly<Record<string, number>>;
}
