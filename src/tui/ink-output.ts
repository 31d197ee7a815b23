/**
 * Returns a stream that gives Ink the width and discards its output, because `FrameWriter` draws
 * the frames.
 */
export function inkOutput(columns: () => number): NodeJS.WriteStream {
  const output = {
    // Prevents Ink from using terminal features.
    isTTY: false,
    get columns() {
      return columns();
    },
    write: () => true,
    on: () => output,
    off: () => output,
  };
  // Ink requires a stream type but uses only these members.
  return output as unknown as NodeJS.WriteStream;
}
