/**
 * One copy of a server's durable ends (`logstream/durable-ends.ts`), little-endian:
 *
 *   0 checksum of the body u32 · 4 body bytes u32 · 8 body, in JSON · any bytes
 */
import { z } from 'zod';
import { type Lsn, lsn } from '../base/scalars.ts';
import { checksum } from './checksum.ts';
import { parseJson } from './json-bytes.ts';
import { viewOf } from './u64.ts';

const headBytes = 8;
/** A copy is padded, so that few writes change the size of its file. */
const pageBytes = 4_096;

/** A log was durable up to `end` while its meta image had this stamp. */
export type DurableEnd = readonly [directory: string, stamp: string, end: Lsn];

export interface DurableEndsCopy {
  readonly sequence: number;
  readonly ends: readonly DurableEnd[];
}

const whole = z.int().min(0);
const body = z.object({
  sequence: whole,
  ends: z.array(z.tuple([z.string(), z.string(), whole.transform(lsn)])),
});

export function encodeDurableEnds(copy: DurableEndsCopy): Uint8Array {
  const text = Buffer.from(JSON.stringify(copy));
  const bytes = new Uint8Array(Math.ceil((headBytes + text.length) / pageBytes) * pageBytes);
  viewOf(bytes).setUint32(0, checksum(text), true);
  viewOf(bytes).setUint32(4, text.length, true);
  bytes.set(text, headBytes);
  return bytes;
}

/** Returns undefined for a torn or damaged copy. */
export function decodeDurableEnds(bytes: Uint8Array): DurableEndsCopy | undefined {
  if (bytes.length < headBytes) return undefined;
  const view = viewOf(bytes);
  const text = bytes.subarray(headBytes, headBytes + view.getUint32(4, true));
  return checksum(text) === view.getUint32(0, true) ? body.safeParse(parseJson(text)).data : undefined;
}
