/**
 * Scratch buffers shared by all tenants of a worker thread. All code in this folder is synchronous, so a
 * caller finishes with a buffer before any other can run. No returned value may point into these buffers.
 */
import { RedoEncoder } from '../../codec/redo.ts';
import { type WordBuffer, wordBuffer } from '../../codec/word-buffer.ts';
import { pageReadBytesMax } from '../limits.ts';
import { ImageCache } from './image-cache.ts';

const pageBytesMax = 65_536;
const frameHeaderBytes = 24;

interface Scratch {
  /** Holds the frames or pages of one read. */
  readonly frames: WordBuffer;
  /** Holds the previous image of one page. */
  readonly previous: WordBuffer;
  readonly images: ImageCache;
  readonly encoder: RedoEncoder;
}

let scratch: Scratch | undefined;

/** Returns this thread's buffers, allocating them on first use. */
export function threadScratch(): Scratch {
  scratch ??= {
    frames: wordBuffer(pageReadBytesMax + pageBytesMax + frameHeaderBytes),
    previous: wordBuffer(pageBytesMax),
    images: new ImageCache(),
    encoder: new RedoEncoder(),
  };
  return scratch;
}
