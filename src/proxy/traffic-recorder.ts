/**
 * Records a worker's statements and disconnects until the next report. The totals count every statement, and
 * every slow or failed one gets a digest. Other statements are sampled once the worker is busy, because a
 * digest costs a noticeable part of forwarding.
 */
import {
  type Load,
  mergeTraffic,
  noLoad,
  type Traffic,
  trafficEntriesMax,
} from '../api/proxy/proxy-traffic.ts';
import {
  digestedBytesMax,
  digestOf,
  malformedDigestOf,
  syntaxErrorNumber,
} from '../base/statement-digest.ts';
import type { Clock } from '../platform/clock.ts';
import type { Random } from '../platform/random.ts';
import { digestsPerReportMax, exactDigestsPerReport, sampleWeight } from './limits.ts';
import type { ProxySettings } from './settings.ts';

export interface RecordedSession {
  readonly login: { readonly tenant: string; readonly client: { readonly connectionId: number } };
  readonly server: string | null;
  /** The text of the statement that a command runs. */
  readonly statements: { textOf(payload: Buffer): Uint8Array };
}

export interface Recording {
  readonly load: Load;
  readonly traffic: Traffic;
}

export interface RecorderOptions {
  readonly settings: Pick<ProxySettings, 'slowMs'>;
  readonly clock: Clock;
  readonly random: Random;
}

export const quitReason = 'the client quit';
const decoder = new TextDecoder();
const noTraffic = (): Traffic => ({ digests: [], requests: [], reasons: [], disconnects: [] });

export class TrafficRecorder {
  readonly #options: RecorderOptions;
  #load = noLoad();
  #traffic = noTraffic();
  /** Statements until the next sample. */
  #countdown = 0;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  connected(): void {
    this.#load.connections++;
  }

  statement(session: RecordedSession, payload: Buffer, ms: number, error: number | null): void {
    const load = this.#load;
    load.statements++;
    load.totalMs += ms;
    if (error !== null || ms >= this.#options.settings.slowMs || load.statements <= exactDigestsPerReport)
      this.#digest(session, payload, ms, error, 1);
    else if (--this.#countdown <= 0) {
      // Random, so that the samples do not fall into step with an application's loop.
      this.#countdown = 1 + Math.floor(this.#options.random.fraction() * (2 * sampleWeight - 1));
      this.#digest(session, payload, ms, error, sampleWeight);
    }
  }

  disconnected(entry: Omit<Traffic['disconnects'][number], 'time' | 'proxy'>): void {
    const { reasons, disconnects } = this.#traffic;
    const { tenant, reason } = entry;
    const known = reasons.find(each => each.reason === reason && each.tenant === tenant);
    if (known !== undefined) known.count++;
    else if (reasons.length < trafficEntriesMax) reasons.push({ tenant, reason, count: 1 });
    if (reason !== quitReason && disconnects.length < trafficEntriesMax)
      disconnects.push({ ...entry, time: this.#wallMs(), proxy: '' });
  }

  /** What was recorded since the last call. The supervisor fills in `proxy`. */
  take(): Recording {
    const recording = { load: this.#load, traffic: mergeTraffic([this.#traffic]) };
    this.#load = noLoad();
    this.#traffic = noTraffic();
    return recording;
  }

  #digest(session: RecordedSession, payload: Buffer, ms: number, error: number | null, count: number): void {
    const { digests, requests } = this.#traffic;
    const slow = Number(ms >= this.#options.settings.slowMs);
    const failed = Number(error !== null);
    this.#load.slow += slow;
    this.#load.failed += failed;
    if (digests.length >= digestsPerReportMax) return;
    const text = decoder.decode(session.statements.textOf(payload).subarray(0, digestedBytesMax));
    const digest = error === syntaxErrorNumber ? malformedDigestOf(text) : digestOf(text);
    const { server, login } = session;
    const { tenant } = login;
    digests.push({ tenant, digest, count, failed, slow, totalMs: ms * count, maxMs: ms });
    if (slow + failed === 0) return;
    const connection = login.client.connectionId;
    requests.push({ time: this.#wallMs(), proxy: '', tenant, connection, server, digest, ms, error });
  }

  #wallMs(): number {
    return Math.floor(this.#options.clock.wall() / 1_000);
  }
}
