/**
 * Text that a spreadsheet may run, after any number of apostrophes. Including those makes the guard
 * reversible: `'=1` becomes `''=1`, while `'tis` needs no change.
 */
const FORMULA = /^'*(?:[\t\r\n]|\s*[=+\-@＝＋－＠])/;

/** Prefixes an apostrophe if a spreadsheet could take the cell for a formula. */
export function guardFormula(cell: string): string {
  return FORMULA.test(cell) ? `'${cell}` : cell;
}

/** Reverses `guardFormula`. */
export function unguardFormula(cell: string): string {
  return cell.startsWith("'") && FORMULA.test(cell) ? cell.slice(1) : cell;
}
