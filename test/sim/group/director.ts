/**
 * The steps of a script: a fixed sequence of faults that takes the place of the random ones
 * (`SwarmOptions.script`).
 */
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import type { AccessMode } from '../../../src/base/log-access.ts';
import type { NodeId, Scn } from '../../../src/base/scalars.ts';
import { decodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import type { LogStream } from '../../../src/logstream/log-stream.ts';
import type { ConfigChange } from '../../../src/palf/inputs.ts';
import { describe } from './ending.ts';
import type { GroupNode } from './node.ts';
import type { GroupWorld } from './world.ts';

/**
 * Messages to lose. An omitted field matches all. The kind `problem` is any message that is not the core's,
 * such as a range repair.
 */
interface Loss {
  readonly kinds?: readonly ReturnType<typeof decodePalfMessage>['kind'][];
  readonly from?: { readonly id: NodeId };
  readonly to?: { readonly id: NodeId };
}

const stepLeasesMax = 12;

export const logOf = (node: GroupNode): LogStream => must(node.life, `a process on ${node.id}`).log;

export class Director {
  readonly world: GroupWorld;
  readonly #losses = new Set<Loss>();

  constructor(world: GroupWorld) {
    this.world = world;
  }

  /**
   * Starts the script once the group has a leader and one committed write. It gets the leader first, then the
   * other nodes.
   */
  play(script: (director: Director, ...nodes: GroupNode[]) => void): void {
    const { net, nodes } = this.world;
    net.loses = (from, to, payload) =>
      [...this.#losses].some(
        loss =>
          (loss.from?.id ?? from) === from &&
          (loss.to?.id ?? to) === to &&
          (loss.kinds?.includes(decodePalfMessage(payload).kind) ?? true),
      );
    const leader = this.leader();
    this.write(leader);
    this.wait(1);
    script(this, leader, ...nodes.filter(node => node !== leader));
    net.loses = undefined;
  }

  wait(leases: number): void {
    this.world.runFor(leases * this.world.options.leaseMs);
  }

  /**
   * Throws if the condition does not come to hold, because the rest of the script would then prove nothing.
   */
  until(what: string, condition: () => boolean): void {
    const { loop, options } = this.world;
    const bound = loop.now + stepLeasesMax * options.leaseMs;
    this.world.stepUntil(() => condition() || loop.now > bound);
    if (!condition()) throw new Error(`the script waited in vain for ${what}: ${describe(this.world)}`);
  }

  /** Waits for a leader, other than `former`. */
  leader(former?: GroupNode): GroupNode {
    const find = () => this.world.nodes.find(node => node !== former && node.life?.log.state().isActive);
    this.until('a leader', () => find() !== undefined);
    return must(find(), 'a leader');
  }

  /** Each write gets a group of its own. */
  write(node: GroupNode, count = 1): void {
    for (let done = 0; done < count; done++) {
      this.world.load.writeAt(node);
      this.wait(0.05);
    }
  }

  /** Returns the function that ends these losses. */
  lose(...losses: readonly Loss[]): () => void {
    for (const loss of losses) this.#losses.add(loss);
    return () => losses.forEach(loss => this.#losses.delete(loss));
  }

  /** Probes still find the node alive, so it is not degraded. */
  isolate(node: GroupNode): () => void {
    return this.lose({ from: node }, { to: node });
  }

  /** These nodes vote, but no voter hears that they are candidates. */
  barFromElections(...nodes: readonly GroupNode[]): () => void {
    return this.lose(...nodes.map(from => ({ kinds: ['canvass', 'prepare'], from }) as const));
  }

  /** The node stays down until `start`, or until the script ends. */
  kill(node: GroupNode): void {
    this.world.note(`${node.id} is killed`);
    node.awayUntil = Number.MAX_SAFE_INTEGER;
    node.crash('process');
  }

  start(node: GroupNode): void {
    node.awayUntil = 0;
    node.boot();
    this.until(`${node.id} to open`, () => node.life !== undefined);
  }

  restart(node: GroupNode): void {
    this.kill(node);
    this.start(node);
  }

  stallDisk({ disk }: GroupNode, leases: number): void {
    disk.stalledUntil = this.world.loop.now + leases * this.world.options.leaseMs;
  }

  /** Returns false if the leader refuses. */
  changeConfig(leader: GroupNode, change: ConfigChange): boolean {
    const log = logOf(leader);
    return this.#finish(change.kind, log.changeConfig(change, log.state().config.version));
  }

  /** Returns false if the leader refuses. */
  transfer(leader: GroupNode, target: GroupNode): boolean {
    return this.#finish('a transfer', logOf(leader).transfer(target.id));
  }

  changeModes(leader: GroupNode, ...modes: readonly AccessMode[]): void {
    const log = logOf(leader);
    for (const to of modes) {
      const { modeVersion, end } = log.state();
      this.#finish(to, log.changeMode({ to, expectedModeVersion: modeVersion, referenceScn: end.scn }));
      this.wait(0.5);
    }
  }

  flashback(leader: GroupNode, to: Scn): void {
    const flashback = logOf(leader).flashback(to);
    this.#finish(
      'a flashback',
      flashback.then(kept => this.world.flashedBack(leader, to, kept)),
    );
  }

  #finish(what: string, request: Promise<unknown>): boolean {
    let isDone: boolean | undefined;
    request.then(
      () => (isDone = true),
      (error: unknown) => {
        isDone = false;
        if (isObError(error) && error.kind !== 'bug') this.world.note(`${what} is refused: ${error.code}`);
        else this.world.broke(error);
      },
    );
    this.until(what, () => isDone !== undefined);
    return isDone === true;
  }
}
