/**
 * One leadership of a tenant at one site: the real reply holds and both real sides of the protection poll,
 * over the model's log.
 */
import { ObError } from '../../../src/base/errors.ts';
import type { LogAccess } from '../../../src/base/log-access.ts';
import { LeaseHold } from '../../../src/replica/leader/lease-hold.ts';
import { PrimaryProtection } from '../../../src/replica/leader/primary-protection.ts';
import { StandbyProtection } from '../../../src/replica/leader/standby-protection.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import type { RoleDriver } from '../../../src/role/driver.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import type { PeerConnection } from '../../../src/standby/network/peer-connection.ts';
import { idOf } from '../role/protection.ts';
import type { ModelSite } from '../role/site.ts';
import type { Server } from './site.ts';
import type { Tenant } from './tenant.ts';
import type { ObserverWorld } from './world.ts';

const stopped = new ObError('OBS_ROLE_STOPPED', { tenant: 'the tenant' });

interface Link {
  readonly source: Leader;
  readonly connection: { open: boolean };
  ackedLsn: number;
}

export class Leader {
  readonly model: ModelSite;
  readonly server: Server;
  readonly protection: PrimaryProtection;
  readonly hold: LeaseHold;
  /** False from the moment at which another leader may begin. This one notices later, and closes. */
  isCurrent = true;
  readonly #world: ObserverWorld;
  readonly #tenant: Tenant;
  readonly #standby: StandbyProtection;
  readonly #commands = new Map<number, { resolve(): void; reject(error: unknown): void }>();
  #row: RoleRow;
  #end: ModelSite['end'];
  #link: Link | null = null;
  #isClosed = false;

  constructor(world: ObserverWorld, tenant: Tenant, model: ModelSite, server: Server) {
    this.#world = world;
    this.#tenant = tenant;
    this.model = model;
    this.server = server;
    this.#row = model.row;
    this.#end = model.end;
    const { random, fail } = world.sim;
    const host = { clock: server.process.clock, random, onFatal: fail, siteLease: server.lease };
    const state = () => ({ end: this.isCurrent ? model.end : this.#end });
    const log = { state, holdsLease: () => this.isCurrent } as unknown as LogAccess;
    const view = () => ({ row: this.#row });
    const role = { view, command: (command: RoleCommand) => this.command(command) } as unknown as RoleDriver;
    const protection = new PrimaryProtection({ host, log, role });
    this.protection = protection;
    this.#standby = new StandbyProtection({
      host,
      log,
      role: () => Promise.resolve(role),
      delayMs: () => 0,
    });
    this.hold = new LeaseHold({
      lease: server.lease,
      protection,
      log,
      row: () => protection.row,
      isClosed: () => this.#isClosed,
      isFollower: () => false,
    });
  }

  command(command: RoleCommand): Promise<void> {
    if (!this.isCurrent) return Promise.reject(stopped);
    return new Promise((resolve, reject) => {
      this.#commands.set(this.#tenant.roles.command(this.model.name, command), { resolve, reject });
      this.#tenant.kick();
    });
  }

  /** Call after every event of the role manager. */
  observe(): void {
    if (this.model.row !== this.#row) {
      this.#row = this.model.row;
      this.protection.observe(this.#row);
    }
    const { replies } = this.#tenant.roles;
    for (const [token, { resolve, reject }] of this.#commands) {
      const outcome = replies.get(token);
      if (outcome === undefined) continue;
      this.#commands.delete(token);
      if (outcome.kind === 'ok') resolve();
      else reject(outcome.error);
    }
  }

  depose(noticeMs: number): void {
    this.#end = this.model.end;
    this.isCurrent = false;
    this.#disconnect();
    const { process } = this.server;
    // A paused server takes that long after it has resumed.
    process.after(0, () => process.after(noticeMs, () => this.#close()));
  }

  /**
   * Keeps a standby's connection to its source, and confirms its log when that has grown or a heartbeat is
   * due.
   */
  follow(isHeartbeat: boolean): void {
    const { model } = this;
    const { roles } = this.#tenant;
    const from = model.pulling ? roles.at(model.restoreSource ?? '') : undefined;
    const source = from === undefined || from === model ? undefined : this.#tenant.leaders.get(from.name);
    const isReached =
      source !== undefined && roles.connected(model, source.model) && roles.connected(source.model, model);
    if (!isReached) return this.#disconnect();
    const { end } = model;
    if (end.lsn > source.model.log.length || source.model.positionAt(end.lsn).checksum !== end.checksum)
      return this.#disconnect();
    const link =
      this.#link?.source === source && this.#link.connection.open ? this.#link : this.#connect(source);
    if (!isHeartbeat && link.ackedLsn === end.lsn) return;
    link.ackedLsn = end.lsn;
    this.#world.network.send(this.server.process, source.server.process, () =>
      source.protection.acked(idOf(model), end),
    );
  }

  #close(): void {
    this.#isClosed = true;
    this.protection.close();
    this.#standby.close();
    for (const { reject } of this.#commands.values()) reject(stopped);
  }

  #disconnect(): void {
    if (this.#link !== null) this.#link.connection.open = false;
    this.#link = null;
  }

  #connect(source: Leader): Link {
    this.#disconnect();
    const { network } = this.#world;
    // A connection delivers each message once. Losing one ends it.
    const control = (_op: string, request: unknown): Promise<unknown> =>
      new Promise((resolve, reject) => {
        const send = (from: Leader, to: Leader, deliver: () => void): void => {
          const { loss, late } = network.weather;
          const isCut = network.isCut(from.server.process.machine, to.server.process.machine);
          if (isCut || this.#world.sim.chance(loss)) connection.open = false;
          else
            network.send(from.server.process, to.server.process, deliver, {
              loss: 0,
              duplicates: 0,
              late,
              lateMsMax: 1_000,
            });
        };
        send(this, source, () => {
          if (source.#isClosed) return reject(stopped);
          const answer = (reply: unknown): void => send(source, this, () => resolve(reply));
          source.protection.poll(idOf(this.model), request).then(answer, reject);
        });
      });
    const connection = { open: true, peer: idOf(source.model), control };
    const link = { source, connection, ackedLsn: -1 };
    this.#link = link;
    this.#standby.follow(connection as unknown as PeerConnection);
    return link;
  }
}
