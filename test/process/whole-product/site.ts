/** One site of the whole-product test: its servers, its clock, its name lookups and its outgoing links. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../../src/lab/free-port.ts';
import { LocalCluster } from '../../../src/lab/local-cluster.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';

export const hostOf = (name: string): string => `${name}.localhost`;

export class Site {
  readonly name: string;
  cluster: LocalCluster;
  peerPorts: number[] = [];
  readonly #faultsFile: string;
  readonly #faults: { relayHost: string; clockStepMs: number; lookupMs: Record<string, number> };
  readonly #relays = new Map<string, TcpProxy[]>();
  readonly #links = new Map<string, { roundTripMs?: number; isSilent?: boolean }>();

  /** `relayHost` is a loopback address of this site's own, so that a link can fail for one site only. */
  constructor(name: string, directory: string, relayHost: string) {
    this.name = name;
    this.#faultsFile = join(directory, `${name}.faults.json`);
    this.#faults = { relayHost, clockStepMs: 0, lookupMs: {} };
    this.setHost({});
  }

  async configure(directory: string, servers: number, settings: Record<string, object>): Promise<void> {
    const preload = JSON.stringify(join(import.meta.dirname, 'host-faults.cjs'));
    const environment = {
      ...process.env,
      HOST_FAULTS: this.#faultsFile,
      NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --require ${preload}`,
    };
    this.cluster = await LocalCluster.make(this.name, directory, { servers, environment, settings });
  }

  get isUp(): boolean {
    return this.cluster.running.length > 0;
  }

  get isPaused(): boolean {
    return this.cluster.servers.some(server => server.isPaused);
  }

  /** Takes effect at the next start. */
  async takeNewPeerPorts(): Promise<void> {
    this.peerPorts = await Promise.all(this.cluster.servers.map(() => freePort()));
    for (const [index, server] of this.cluster.servers.entries()) {
      server.setEnvironment('OBSTANDBY_PEER_PORT', String(this.peerPorts[index]));
      server.setEnvironment('OBSTANDBY_PEER_ADVERTISE', `${hostOf(this.name)}:${this.peerPorts[index]}`);
    }
  }

  setHost(faults: { clockStepMs?: number; lookupMs?: Record<string, number> }): void {
    writeFileSync(`${this.#faultsFile}.new`, JSON.stringify(Object.assign(this.#faults, faults)));
    renameSync(`${this.#faultsFile}.new`, this.#faultsFile);
  }

  /** Lets this site reach these ports of another party, and no earlier ones. */
  async route(to: string, ports: readonly number[]): Promise<void> {
    await Promise.all((this.#relays.get(to) ?? []).map(relay => relay.close()));
    const start = (port: number) =>
      new TcpProxy({ host: '127.0.0.1', port }).start({ host: this.#faults.relayHost, port });
    this.#relays.set(to, await Promise.all(ports.map(start)));
    this.setLink(to, {});
  }

  setLink(to: string, change: { roundTripMs?: number; isSilent?: boolean }): void {
    this.#links.set(to, { ...this.#links.get(to), ...change });
    for (const relay of this.#relays.get(to) ?? []) Object.assign(relay, this.#links.get(to));
  }

  isCutOffFrom(to: string): boolean {
    return this.#links.get(to)?.isSilent === true;
  }

  async heal(): Promise<void> {
    this.setHost({ clockStepMs: 0, lookupMs: {} });
    for (const to of this.#relays.keys()) this.setLink(to, { roundTripMs: 0, isSilent: false });
    for (const server of this.cluster.servers) server.resume();
    await Promise.all(this.cluster.servers.filter(server => !server.isRunning).map(server => server.start()));
  }

  async close(): Promise<void> {
    await this.cluster?.kill();
    for (const to of this.#relays.keys()) await this.route(to, []);
  }
}
