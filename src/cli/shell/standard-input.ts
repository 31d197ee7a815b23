import { badUsage } from '../../core/errors.js';

let isReserved = false;

/** Keeps standard input for the shell, so that no command takes later commands for its data. */
export function reserveInput(): void {
  isReserved = true;
}

/** @throws KvError KV_USAGE inside the shell */
export function requireInput(instead: string): void {
  if (isReserved) throw badUsage(`a command in the shell cannot read standard input: ${instead}`);
}
