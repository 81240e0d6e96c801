/** Finishes the copy of a large template, which would keep the main thread from renewing leases. */
import { parentPort, workerData } from 'node:worker_threads';
import { finishTemplateCopy, type TemplateFile } from './sqlite-files.ts';

try {
  finishTemplateCopy(workerData as TemplateFile);
  parentPort?.postMessage(null);
} catch (error) {
  // SQLite's errors lose their message on the way to another thread.
  parentPort?.postMessage((error as Error).message);
}
