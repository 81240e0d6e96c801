/**
 * Lists the proxies that have reported to this server. Each reports to every config server, so nothing is
 * relayed. Must never forget a silent proxy by itself, not even in a restart: its clients may be refused.
 */
import { z } from 'zod';
import type { ProxySummary } from '../../api/status/overview-types.ts';
import type { ProxyReport } from '../../api/proxy/route-protocol.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Disk } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { opsCalls } from '../calls.ts';
import { proxiesMax, proxySilenceMs } from './limits.ts';

/** The tenants for which a proxy that still reports sees two writable sites. */
export const twoPrimariesOf = (proxies: readonly ProxySummary[]): string[] =>
  proxies.flatMap(({ isSilent, twoPrimaries }) => (isSilent ? [] : twoPrimaries));

export interface ProxyListOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly disk: Pick<Disk, 'readFile' | 'replaceFile'>;
  /** The file that keeps the names. It is expendable, so its failures are only logged. */
  readonly path: string;
  readonly calls: Pick<NodeCalls, 'request' | 'onRequest'>;
  readonly servers: () => readonly { readonly nodeId: NodeId; readonly address: string }[];
}

interface Entry {
  /** Null until the proxy has reported since this server started. */
  readonly report: ProxyReport | null;
  readonly at: number;
  /** It was dismissed while it still ran, and is forgotten once it stops. */
  readonly isLeaving: boolean;
}

const noReport = { workers: 0, sessions: 0, held: 0, twoPrimaries: [], blocklist: [] };
const namesSchema = z.array(z.string());

export class ProxyList {
  readonly #options: ProxyListOptions;
  /** The proxies by name, least recently seen first. */
  readonly #proxies = new Map<string, Entry>();
  readonly #saves = new SerialQueue();

  constructor(options: ProxyListOptions) {
    this.#options = options;
    opsCalls.serve(options.calls, { 'proxy.forget': ({ name }) => this.#forgetHere(name) });
  }

  /** Call it when proxies can reach this server, because the stored ones then have to report. */
  load(): Promise<void> {
    const { disk, path, clock } = this.#options;
    return this.#withFile(async () => {
      const bytes = await disk.readFile(path);
      for (const name of bytes ? namesSchema.parse(JSON.parse(new TextDecoder().decode(bytes))) : [])
        this.#proxies.getOrInsert(name, { report: null, at: clock.now(), isLeaving: false });
    });
  }

  report(report: ProxyReport): void {
    const known = this.#proxies.get(report.name);
    const isLeaving = known?.isLeaving === true && !this.#isSilent(known);
    this.#proxies.delete(report.name);
    this.#proxies.set(report.name, { report, at: this.#options.clock.now(), isLeaving });
    const [oldest = ''] = this.#proxies.keys();
    if (this.#proxies.size > proxiesMax) this.#proxies.delete(oldest);
    if (known?.isLeaving !== isLeaving) void this.#save();
  }

  list(): ProxySummary[] {
    return [...this.#proxies]
      .flatMap(([name, entry]) => {
        const isSilent = this.#isSilent(entry);
        const isShown = isSilent ? !entry.isLeaving : entry.report !== null;
        return isShown ? { ...(entry.report ?? { name, ...noReport }), isSilent } : [];
      })
      .sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  /** Dismisses a proxy at every server. Throws OBS_FLEET_NOT_FOUND. */
  async forget(name: string): Promise<{ readonly unconfirmed: readonly string[] }> {
    const { calls, servers } = this.#options;
    const unconfirmed: string[] = [];
    const known = await Promise.all(
      servers().map(({ nodeId, address }) =>
        opsCalls.ask(toServer(calls, nodeId), 'proxy.forget', { name }).catch((error: unknown) => {
          if (!isObError(error)) throw error;
          unconfirmed.push(address);
        }),
      ),
    );
    if (unconfirmed.length === 0 && !known.includes(true))
      throw new ObError('OBS_FLEET_NOT_FOUND', {
        what: 'proxy',
        name,
        nextStep: 'Use the name that obstandby status reports.',
      });
    return { unconfirmed };
  }

  /** Resolves with whether the proxy was known. */
  async #forgetHere(name: string): Promise<boolean> {
    const known = this.#proxies.get(name);
    if (known === undefined) return false;
    this.#proxies.set(name, { ...known, isLeaving: true });
    await this.#save();
    return true;
  }

  #isSilent({ at }: Entry): boolean {
    return this.#options.clock.now() - at > proxySilenceMs;
  }

  #save(): Promise<void> {
    const { disk, path } = this.#options;
    return this.#withFile(() => {
      const names = [...this.#proxies].flatMap(([name, { isLeaving }]) => (isLeaving ? [] : name));
      return disk.replaceFile(path, new TextEncoder().encode(JSON.stringify(names)));
    });
  }

  #withFile(work: () => Promise<void>): Promise<void> {
    const { logger, path } = this.#options;
    return this.#saves
      .run(work)
      .catch((error: unknown) =>
        logger.warn({ path, error: String(error) }, 'cannot use the list of proxies'),
      );
  }
}
