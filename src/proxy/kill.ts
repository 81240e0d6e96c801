/**
 * Forwards a KILL to the servers other than the leader, where its session may be reading on a replica or
 * finishing a snapshot. Each server checks the caller's privileges itself, and knows the sessions of every
 * worker and proxy.
 */
import { catalogue } from '../base/catalogue.ts';
import type { Kill } from '../client/retry-rules.ts';
import type { Member } from '../client/routing.ts';
import { killQuery } from '../mysql/kill-command.ts';
import type { ProbeOptions } from './server-probe.ts';
import { isSuccess, type LinkOwner, type Outcome, ServerLink } from './server-link.ts';

/** An OK packet without a message. KILL QUERY has one if it found no read to end. */
const plainOkBytes = 11;
const discardingOwner: LinkOwner = { frame() {}, body() {}, closed() {} };

/** Judges the leader's response, and its error number. */
export const mayBeElsewhere = (error: number | null, response: Buffer): boolean =>
  error === null
    ? response.length > plainOkBytes
    : error === catalogue.OBS_SQL_NO_SUCH_CONNECTION.mysql.number;

/** Returns whether any of the servers had the session. */
export async function killAt(
  { clock, settings, writer }: ProbeOptions,
  members: readonly Member[],
  logIn: (link: ServerLink) => Promise<Outcome>,
  { connectionId, isQuery }: Kill,
): Promise<boolean> {
  const bytes = writer.start(0).begin().bytes(killQuery(connectionId, isQuery)).end().take();
  const attempts = members.map(async member => {
    const link = new ServerLink(member, discardingOwner);
    const timer = clock.after(settings.probeTimeoutMs, () => link.close('the server does not respond'));
    await logIn(link);
    const isFound = !link.isClosed && isSuccess(await link.exchange(bytes));
    timer.cancel();
    link.close('the command has ended');
    return isFound;
  });
  return (await Promise.all(attempts)).includes(true);
}
