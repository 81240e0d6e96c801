/** The operations that only read a fleet. Performance and requests are fetched from the proxies. */
import { z } from 'zod';
import type { FleetInput } from '../../api/proxy/fleet-operations.ts';
import type { ProxyCommand } from '../../api/proxy/fleet-protocol.ts';
import type { FleetList, FleetPerformance, FleetRequests, LoadSummary } from '../../api/proxy/fleet-types.ts';
import {
  addLoad,
  type LoadPoint,
  loadPointSchema,
  mergeLoad,
  mergeTraffic,
  noLoad,
  trafficSchema,
} from '../../api/proxy/proxy-traffic.ts';
import { memberInfo, memberOf, runningInfo } from './fleet-core.ts';
import type { FleetStore } from './fleet-store.ts';
import { confirmMs } from './limits.ts';
import type { ProxyLinks } from './proxy-links.ts';

/** The state of one leadership of the root service. */
export interface FleetTerm {
  readonly store: FleetStore;
  readonly links: ProxyLinks;
  /** The running operation, by fleet. */
  readonly busy: Map<string, string>;
}

/** One proxy of a fleet, or all that have joined. Throws OBS_FLEET_NOT_FOUND. */
export async function selectProxies(
  { store, links }: FleetTerm,
  { fleet: name, proxy = null }: { readonly fleet: string; readonly proxy?: string | null },
): Promise<string[]> {
  const fleet = store.get(name);
  const joined = fleet.members.filter(({ invitation }) => invitation === null);
  const names = (proxy === null ? joined : [memberOf(fleet, proxy)]).map(member => member.name);
  await links.settle(names);
  return names;
}

export async function listFleets(term: FleetTerm): Promise<FleetList> {
  const { store, links, busy } = term;
  await Promise.all(store.all.map(({ name }) => selectProxies(term, { fleet: name })));
  const managed = new Set(store.all.flatMap(({ members }) => members.map(({ name }) => name)));
  return {
    fleets: store.all.map(fleet => ({
      name: fleet.name,
      clusters: fleet.clusters.map(({ name }) => name),
      proxies: fleet.members.map(member => memberInfo(fleet, member, links.status(member.name))),
      operation: busy.get(fleet.name) ?? null,
    })),
    unmanaged: links.running.filter(({ name }) => !managed.has(name)).map(status => runningInfo(status, [])),
  };
}

export async function performanceOf(
  term: FleetTerm,
  input: FleetInput<'proxyPerformance'>,
): Promise<FleetPerformance> {
  const command = { kind: 'load', minutes: input.minutes } as const;
  const { answers, unreachable } = await askAll(term, input, command, z.array(loadPointSchema));
  const minutes = mergeLoad(answers.flatMap(({ value }) => value));
  const proxies = answers.map(({ name, value }) => ({ name, ...summaryOf(value) }));
  return { total: summaryOf(minutes), proxies, minutes, unreachable };
}

export async function requestsOf(
  term: FleetTerm,
  input: FleetInput<'proxyRequests'>,
): Promise<FleetRequests> {
  const command = { kind: 'traffic', minutes: input.minutes, tenant: input.tenant } as const;
  const { answers, unreachable } = await askAll(term, input, command, trafficSchema);
  return { ...mergeTraffic(answers.map(({ value }) => value)), unreachable };
}

async function askAll<Value>(
  term: FleetTerm,
  selection: { readonly fleet: string; readonly proxy: string | null },
  command: ProxyCommand,
  shape: z.ZodType<Value>,
): Promise<{ answers: { name: string; value: Value }[]; unreachable: string[] }> {
  const names = await selectProxies(term, selection);
  const results = await Promise.all(names.map(name => term.links.ask(name, command, confirmMs)));
  const answers = names.flatMap((name, index) => {
    const parsed = shape.safeParse(results[index]?.value);
    return parsed.success ? [{ name, value: parsed.data }] : [];
  });
  return { answers, unreachable: names.filter(name => !answers.some(each => each.name === name)) };
}

function summaryOf(points: readonly LoadPoint[]): LoadSummary {
  const { statements, totalMs, failed, slow, connections } = points.reduce(addLoad, noLoad());
  const seconds = points.reduce((sum, point) => sum + point.seconds, 0);
  return {
    statementsPerSecond: seconds === 0 ? 0 : statements / seconds,
    averageMs: statements === 0 ? 0 : totalMs / statements,
    failed,
    slow,
    connections,
    sessionsPeak: Math.max(0, ...points.map(({ sessions }) => sessions)),
  };
}
