export function digestInputs(): string;
export function readStamp(inputs: string): { isIntact: boolean; isCurrent: boolean };
