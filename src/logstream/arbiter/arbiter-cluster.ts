/**
 * One cluster served by an arbiter: the links to its servers, and a core for each log stream that has
 * requested a vote. The cluster is identified by name until its root service adopts this arbiter, and by id
 * afterwards, so that another cluster with the same name, or a recreated one, gets no vote (A2).
 *
 * Must never: send a core's promise before the journal holds it, start a core from anything but the journal's
 * contents, or write state for a stream after it was forgotten.
 */
import type { NetAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { arbiterStreamsMax } from '../../base/limits.ts';
import { type LogStreamId, logStreamId, type NodeId, type TenantId, tenantId } from '../../base/scalars.ts';
import {
  type ArbiterImage,
  decodeArbiterImage,
  encodeArbiterImage,
  newArbiterImage,
} from '../../codec/arbiter-image.ts';
import type { StreamMessage } from '../../codec/node-message.ts';
import type { PalfMessage } from '../../codec/palf-message.ts';
import { decodePalfMessage, encodePalfMessage } from '../../codec/palf-message-codec.ts';
import { serverLeaseKey } from '../../codec/server-lease-message.ts';
import { ArbiterCore, type ArbiterEffect } from '../../palf/arbiter.ts';
import type { ClientTls, Net, ServerTls } from '../../platform/net.ts';
import type { Random } from '../../platform/random.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { type Adoption, arbiterCalls, type ArbiterDescription } from '../../rpc/arbiter-calls.ts';
import type { StreamKey } from '../../rpc/member-net.ts';
import { NodeLinks } from '../../rpc/node-links.ts';
import { arbiterPageStreams } from '../limits.ts';
import type { ArbiterJournal } from './arbiter-journal.ts';

export interface ArbiterStream {
  readonly key: StreamKey;
  readonly image: ArbiterImage;
  readonly leader: NodeId | null;
}

export interface ArbiterClusterOptions extends ServicePorts {
  readonly name: string;
  readonly secret: string;
  readonly self: NodeId;
  readonly version: string;
  readonly journal: ArbiterJournal;
  readonly net: Net;
  readonly random: Random;
  readonly tls: { readonly server: ServerTls; readonly client: ClientTls } | null;
  /** The address of the listener that all clusters share. */
  readonly listen: NetAddress;
  readonly advertise: () => string | null;
  /** Reserves capacity for one stream. Returns false at the limit. */
  readonly takeRoom: () => boolean;
  readonly giveRoom: (streams: number) => void;
}

interface Stream {
  readonly key: StreamKey;
  readonly journalKey: string;
  readonly core: ArbiterCore;
}

type Told = { readonly kind: 'adopted' | 'released'; readonly adoption: Adoption };

export class ArbiterCluster {
  readonly links: NodeLinks;
  readonly #options: ArbiterClusterOptions;
  readonly #streams = new Map<string, Stream>();
  /** The cluster's lease. Each request still names the duration of its own grant. */
  readonly #settings = { leaseMs: 0 };
  #adoption: Adoption | null = null;
  /** The last cluster that released this arbiter. Its streams are kept, because it may adopt it again. */
  #released: Adoption | null = null;
  /** The id of the cluster whose adoption is being made durable. */
  #adopting: string | null = null;
  #messages = 0;
  #refused = 0;

  /** Starts from the journal's contents. Throws OBS_ARBITER_JOURNAL_DAMAGED. */
  constructor(options: ArbiterClusterOptions) {
    const { name, secret, self, net, clock, random, logger, tls, listen, advertise, onFatal } = options;
    this.#options = options;
    this.links = new NodeLinks({
      net,
      clock,
      random,
      logger,
      self,
      listen,
      advertise,
      cluster: () => this.#adoption?.clusterId ?? null,
      secret,
      onStray: (from, message) => this.#onMessage(from, message),
      ...(tls === null ? {} : { tls }),
      onFatal,
    });
    this.#recover(name);
    this.#serve();
  }

  get adoption(): Adoption | null {
    return this.#adoption;
  }

  get streams(): number {
    return this.#streams.size;
  }

  get counters(): { readonly messages: number; readonly refused: number } {
    return { messages: this.#messages, refused: this.#refused };
  }

  get connected(): readonly NodeId[] {
    return this.links.status().nodes.flatMap(({ id, connected }) => (connected ? [id] : []));
  }

  /** Returns one page of the streams with a tenant id above `after`, in order. */
  streamsAfter(after: number): readonly ArbiterStream[] {
    return [...this.#streams.values()]
      .filter(({ key }) => key.tenantId > after)
      .sort((one, other) => one.key.tenantId - other.key.tenantId || one.key.stream - other.key.stream)
      .slice(0, arbiterPageStreams)
      .map(({ key, core }) => {
        const { image, leader } = core.view();
        return { key, image, leader };
      });
  }

  // --- requests from the cluster's servers ---

  #serve(): void {
    arbiterCalls.serve(this.links, {
      'arbiter.describe': () => this.#describe(),
      'arbiter.adopt': adoption => this.#adopt(adoption),
      'arbiter.release': ({ clusterId }) => this.#release(clusterId),
      'arbiter.forget': ({ tenants }) => this.#forget(new Set(tenants)),
      'arbiter.streams': ({ after }) => ({ streams: this.streamsAfter(after) }),
      'arbiter.hears': () => ({ nodes: this.connected }),
    });
  }

  #describe(): ArbiterDescription {
    const { self, version, name } = this.#options;
    return {
      format: 'obstandby-arbiter',
      nodeId: self,
      version,
      clusterName: name,
      clusterId: this.#adoption?.clusterId ?? null,
      streams: this.#streams.size,
    };
  }

  async #adopt({ clusterId, leaseMs }: Adoption): Promise<ArbiterDescription> {
    this.#mustBeOf(clusterId);
    const before = this.#adoption;
    if (before?.leaseMs === leaseMs) return this.#describe();
    const adoption: Adoption = { clusterId, leaseMs };
    this.#adopting = clusterId;
    if (this.#released !== null && this.#released.clusterId !== clusterId)
      await this.#drop([...this.#streams.values()]);
    await this.#tell({ kind: 'adopted', adoption });
    this.#adopting = null;
    this.#released = null;
    this.#settle(adoption);
    this.#options.logger.info({ cluster: this.#options.name, clusterId }, 'adopted by a cluster');
    return this.#describe();
  }

  /**
   * Stops voting, because the cluster has another arbiter or none. The streams' state is kept: the cluster
   * may adopt this arbiter again, and a replica that was down meanwhile would request a vote with an outdated
   * member list.
   */
  async #release(clusterId: string): Promise<object> {
    this.#mustBeOf(clusterId);
    const adoption = this.#adoption;
    if (adoption === null) return {};
    this.#adoption = null;
    this.#released = adoption;
    await this.#tell({ kind: 'released', adoption });
    this.#options.logger.info({ cluster: this.#options.name, clusterId }, 'released by its cluster');
    return {};
  }

  /** Forgets dropped tenants, whose ids are never reused. */
  async #forget(gone: ReadonlySet<number>): Promise<object> {
    await this.#drop([...this.#streams.values()].filter(({ key }) => gone.has(key.tenantId)));
    return {};
  }

  async #drop(streams: readonly Stream[]): Promise<void> {
    for (const { key } of streams) this.#streams.delete(nameOf(key.tenantId, key.stream));
    this.#options.giveRoom(streams.length);
    await Promise.all(streams.map(({ journalKey }) => this.#note(journalKey, null)));
  }

  #mustBeOf(clusterId: string): void {
    const { name } = this.#options;
    const theirs = this.#adoption?.clusterId ?? this.#adopting ?? clusterId;
    if (theirs !== clusterId)
      throw new ObError('OBS_ARBITER_OTHER_CLUSTER', { cluster: name, theirs, ours: clusterId });
  }

  // --- votes ---

  #onMessage(from: NodeId, { tenantId: tenant, stream, payload }: StreamMessage): void {
    // A released arbiter may still get messages, but must not vote.
    if (this.#adoption === null) return;
    // While the arbiter is being added, a leader takes it for a server and sends it lease heartbeats.
    if (tenant === serverLeaseKey.tenantId) return;
    const message = decodePalfMessage(payload);
    if (message.kind === 'problem') {
      this.#options.logger.warn({ from, what: message.what }, 'invalid message from a server');
      return;
    }
    this.#messages += 1;
    let found = this.#streams.get(nameOf(tenant, stream));
    if (found === undefined) {
      if (!this.#options.takeRoom()) {
        this.#refused += 1;
        return;
      }
      found = this.#begin({ tenantId: tenant, stream }, newArbiterImage(this.#options.self));
    }
    this.#step(found, { kind: 'message', from, message });
  }

  #begin(key: StreamKey, image: ArbiterImage): Stream {
    const { self, clock, name } = this.#options;
    const stream: Stream = {
      key,
      journalKey: `image ${name} ${key.tenantId} ${key.stream}`,
      core: new ArbiterCore({ self, image }, this.#settings, clock.now()),
    };
    this.#streams.set(nameOf(key.tenantId, key.stream), stream);
    return stream;
  }

  #step(stream: Stream, input: Parameters<ArbiterCore['step']>[0]): void {
    const effects = stream.core.step(input, this.#options.clock.now());
    for (const effect of effects) this.#carryOut(stream, effect);
  }

  #carryOut(stream: Stream, effect: ArbiterEffect): void {
    if (effect.kind === 'send') {
      this.#send(stream, effect.to, effect.message);
      return;
    }
    const { id, image, thenSend } = effect;
    const text = Buffer.from(encodeArbiterImage(image)).toString();
    this.#options.journal.put(stream.journalKey, text, () => {
      // The stream was forgotten meanwhile. A new image would follow its deletion, and a restart would lose a
      // promise.
      if (this.#streams.get(nameOf(stream.key.tenantId, stream.key.stream)) !== stream) return;
      this.#step(stream, { kind: 'persisted', id });
      for (const { to, message } of thenSend) this.#send(stream, to, message);
    });
  }

  #send({ key }: Stream, to: NodeId, message: PalfMessage): void {
    if (this.#adoption === null) return;
    this.links.send(to, key, encodePalfMessage(message));
  }

  // --- durable state ---

  #tell(told: Told): Promise<void> {
    return this.#note(`cluster ${this.#options.name}`, JSON.stringify(told));
  }

  #note(key: string, value: string | null): Promise<void> {
    return new Promise(resolve => this.#options.journal.put(key, value, resolve));
  }

  #settle(adoption: Adoption): void {
    this.#adoption = adoption;
    this.#settings.leaseMs = adoption.leaseMs;
  }

  #recover(name: string): void {
    const { journal, takeRoom, self } = this.#options;
    const told = journal.get(`cluster ${name}`);
    if (told === undefined) return;
    const { kind, adoption } = JSON.parse(told) as Told;
    if (kind === 'adopted') this.#settle(adoption);
    else this.#released = adoption;
    for (const [key, text] of journal.entries()) {
      const [what, cluster, tenant, stream] = key.split(' ');
      if (what !== 'image' || cluster !== name) continue;
      const image = decodeArbiterImage(Buffer.from(text));
      if ('kind' in image || image.self !== self)
        throw new ObError('OBS_ARBITER_JOURNAL_DAMAGED', {
          path: journal.path,
          at: 0,
          what: `log stream ${key}: ${'kind' in image ? image.what : 'the state belongs to another arbiter'}`,
        });
      if (!takeRoom()) throw new ObError('OBS_ARBITER_FULL', { limit: arbiterStreamsMax });
      this.#begin({ tenantId: tenantId(Number(tenant)), stream: logStreamId(Number(stream)) }, image);
    }
  }
}

const nameOf = (tenant: TenantId, stream: LogStreamId): string => `${tenant}.${stream}`;
