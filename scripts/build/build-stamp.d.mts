export function digestInputs(): string;
export function readStamp(inputs: string): {
  isIntact: boolean;
  hasInputs: boolean;
  isCurrent: boolean;
};
