/** Writes the SQL file of `reinstate`, in a thread of its own because it reads two whole databases. */
import { parentPort, workerData } from 'node:worker_threads';
import { type RescueOrder, writeRescueFile } from './rescue-file.ts';

parentPort?.postMessage(writeRescueFile(workerData as RescueOrder));
