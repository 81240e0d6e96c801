/**
 * Parties in network namespaces of their own, with this process's namespace as the router between them. That
 * must be a private one. Nothing leads out of it, and all addresses are from the loopback range.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';

const shell = (script: string, wrapper: string[] = []) => {
  const [command, ...words] = [...wrapper, 'sh', '-ec', script];
  execFileSync(command, words, { stdio: ['ignore', 'ignore', 'inherit'] });
};

const routeLoopback = `ip link set lo up; ip address del 127.0.0.1/8 dev lo; ip address add 127.0.0.1/32 dev lo
  echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet`;

export interface Party {
  readonly host: string;
  readonly wrapper: string[];
}

/** Connections that `from` opens to this port of `to`. */
export interface Link {
  readonly from: Party;
  readonly to: Party;
  readonly port: number;
}

export class Network {
  #parties = 0;
  #rules: string[] = [];

  constructor() {
    shell(`${routeLoopback}; echo 1 > /proc/sys/net/ipv4/ip_forward`);
  }

  async addParty(): Promise<Party> {
    const index = ++this.#parties;
    // The namespace lasts until this process closes the pipe.
    const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat'], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await once(holder.stdout, 'data');
    const wrapper = ['nsenter', `--net=/proc/${holder.pid}/ns/net`];
    const subnet = `127.0.${index}`;
    shell(`ip link add name party${index} type veth peer name uplink netns ${holder.pid}
      ip address add ${subnet}.1/24 dev party${index} scope global; ip link set party${index} up`);
    shell(
      `${routeLoopback}; ip address add ${subnet}.2/24 dev uplink scope global; ip link set uplink up
      ip route add 127.0.0.0/16 via ${subnet}.1 src ${subnet}.2`,
      wrapper,
    );
    return { host: `${subnet}.2`, wrapper };
  }

  /** Drops the packets of these links silently, and restores all others. */
  cut(links: readonly Link[]): void {
    const rules = links.flatMap(({ from, to, port }) => [
      `from ${from.host} to ${to.host} ipproto tcp dport ${port} blackhole`,
      `from ${to.host} to ${from.host} ipproto tcp sport ${port} blackhole`,
    ]);
    const changes = [
      ...rules.map(rule => `rule add ${rule}`),
      ...this.#rules.map(rule => `rule del ${rule}`),
    ];
    execFileSync('ip', ['-batch', '-'], { input: changes.map(line => `${line}\n`).join('') });
    this.#rules = rules;
  }
}
