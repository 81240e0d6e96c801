/** The child process of `name-lookups.ts`, which runs the lookups that would otherwise wait for slow ones. */
import dns from 'node:dns';
import { lookupMsMax, type NameQuery, resolveWith } from './name-cache.ts';
import type { LookupAnswer } from './name-lookups.ts';

// A normal exit would wait for lookups that hang.
const end = (): void => void process.kill(process.pid, 'SIGKILL');
const idle = setTimeout(end, lookupMsMax);
const send = (answer: LookupAnswer): void => void process.send?.(answer);

process.on('disconnect', end);
process.on('message', ({ id, query }: { id: number; query: NameQuery }) => {
  idle.refresh();
  resolveWith(dns.lookup, query).then(
    found => send({ id, found }),
    ({ code }: NodeJS.ErrnoException) => send({ id, code }),
  );
});
