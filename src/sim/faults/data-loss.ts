import {
  FRAME_HEADER,
  LOG_FOLDER,
  readFrameHeader,
  SEGMENT_HEADER,
  segmentName,
  SHARD_FOLDER,
} from '../../store/api/format.js';
import type { MemoryDisk } from '../memory-disk.js';
import type { FilePart } from '../memory-files.js';

/** Deletes the index and the record log of a stopped node. */
export function loseStore(disk: MemoryDisk): void {
  for (const folder of [SHARD_FOLDER, LOG_FOLDER]) disk.loseFolder(folder);
}

/** Flips a bit in the last frame of a stopped node's log. `share`, in [0, 1), says where. */
export function damageLastFrame(disk: MemoryDisk, share: number): void {
  disk.logFiles(LOG_FOLDER).damage(lastFrameOf(disk), (frame) => {
    frame[Math.floor(share * frame.length)]! ^= 1;
    return frame;
  });
}

/** Locates the last frame of a log that has no torn write. */
export function lastFrameOf(disk: MemoryDisk): FilePart {
  const files = disk.logFiles(LOG_FOLDER);
  const used = files.list().filter(({ bytes }) => bytes > SEGMENT_HEADER);
  const name = segmentName(Math.max(...used.map((file) => Number.parseInt(file.name, 10))));
  for (let last = { name, position: SEGMENT_HEADER, length: 0 }; ;) {
    const position = last.position + last.length;
    const bytes = files.read({ name, position, length: FRAME_HEADER });
    const header = bytes instanceof Uint8Array ? readFrameHeader(bytes) : undefined;
    if (header === undefined) return last;
    last = { name, position, length: FRAME_HEADER + header.directoryBytes + header.bodyBytes };
  }
}
