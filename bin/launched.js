/** The entry point of the process that `launcher.js` starts. Makes both processes handle signals as one. */
import { forwardedSignals } from './launcher.js';

const duplicateWindowMs = 1000;

// The launcher outlives this process unless it is killed. An orphaned server would keep its ports and its
// directory lock.
const die = () => process.kill(process.pid, 'SIGKILL');
process.on('disconnect', die);
if (!process.connected) die();
process.channel?.unref();

// A terminal or systemd signals both processes, so the signal arrives here twice. A server handles only the
// first; the duplicate would kill it during its clean shutdown. This hook must run before Node's own, which
// restores the signal's default action.
const ignore = () => {};
/** @type {NodeJS.EventEmitter} */ (process).prependListener('removeListener', (event, listener) => {
  if (listener === ignore || !forwardedSignals.includes(event) || process.listenerCount(event) > 0) return;
  process.on(event, ignore);
  setTimeout(() => process.off(event, ignore), duplicateWindowMs).unref();
});

await import('./run.js');
