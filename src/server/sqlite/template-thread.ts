/** The working thread of `template-process.ts`. It finishes each copy that it is sent. */
import { parentPort } from 'node:worker_threads';
import { finishTemplateCopy, type TemplateFile } from './sqlite-files.ts';

parentPort?.on('message', (file: TemplateFile) => {
  try {
    finishTemplateCopy(file);
    parentPort?.postMessage({ failure: null });
  } catch (error) {
    // SQLite's errors lose their message on the way to another thread.
    parentPort?.postMessage({ failure: (error as Error).message });
  }
});
