/** The working thread of `report-process.ts`. */
import { parentPort } from 'node:worker_threads';
import { messageOf } from '../../base/errors.ts';
import type { RescueReply } from './contained-rescue.ts';
import { type RescueOrder, writeRescueFile } from './rescue-file.ts';

function replyTo(order: RescueOrder): RescueReply {
  try {
    return { rescue: writeRescueFile(order) };
  } catch (error) {
    // SQLite's errors lose their message on the way to another thread.
    return { failure: messageOf(error) };
  }
}

parentPort?.on('message', (order: RescueOrder) => parentPort?.postMessage(replyTo(order)));
