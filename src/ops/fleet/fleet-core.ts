/**
 * The stored state of a proxy fleet, and the rules for changing it. Pure.
 *
 * Each member has the parameters that were pushed to it. A proxy that was taken over has none, so it keeps
 * the values of its file until a refresh. Drift is a difference between what a proxy reports and what its
 * fleet has.
 */
import { z } from 'zod';
import type { ConnectableCluster, ProxyStatus } from '../../api/proxy/fleet-protocol.ts';
import type { FleetParameters, ParameterChange, ProxyInfo } from '../../api/proxy/fleet-types.ts';
import {
  type ProxyParameterName,
  type ProxyParameters,
  proxyParameterDefaults,
  proxyParameterNames,
  proxyParametersSchema,
} from '../../api/proxy/proxy-parameters.ts';
import { ObError } from '../../base/errors.ts';
import { parameterHistoryMax, proxiesMax } from './limits.ts';

export interface Member {
  readonly name: string;
  readonly parameters: Partial<ProxyParameters>;
  /** Its unused join token; `expires` is in microseconds since 1970. */
  readonly invitation: { readonly hash: string; readonly expires: number } | null;
  /** The read token that it got when it joined. */
  readonly tokenName: string | null;
  /** The token from `proxy init` that it had when it was taken over. Copies of its file share it. */
  readonly fileToken?: string | undefined;
}

export interface Fleet {
  readonly name: string;
  /** A stored fleet may lack the parameters of a later release. */
  readonly parameters: Partial<ProxyParameters>;
  readonly clusters: readonly ConnectableCluster[];
  readonly members: readonly Member[];
  /** The changes, newest first. */
  readonly history: readonly ParameterChange[];
}

export const valuesOf = (fleet: Fleet): ProxyParameters => ({
  ...proxyParameterDefaults,
  ...fleet.parameters,
});

export const newFleet = (
  name: string,
  clusters: readonly ConnectableCluster[],
  values: unknown = {},
): Fleet => ({
  name,
  parameters: proxyParametersSchema.safeParse(values).data ?? proxyParameterDefaults,
  clusters,
  members: [],
  history: [],
});

/** Throws OBS_FLEET_NOT_FOUND. */
export function memberOf(fleet: Fleet, name: string): Member {
  const member = fleet.members.find(each => each.name === name);
  if (member !== undefined) return member;
  throw new ObError('OBS_FLEET_NOT_FOUND', { what: `proxy in fleet '${fleet.name}'`, name });
}

export const withoutMember = (fleet: Fleet, name: string): Fleet => ({
  ...fleet,
  members: fleet.members.filter(each => each.name !== name),
});

/** Adds or replaces it. Throws OBS_FLEET_FULL. */
export function withMember(fleet: Fleet, member: Member): Fleet {
  const members = [...withoutMember(fleet, member.name).members, member];
  if (members.length > proxiesMax) throw new ObError('OBS_FLEET_FULL', { max: proxiesMax, what: 'proxies' });
  return { ...fleet, members: members.sort((one, other) => (one.name < other.name ? -1 : 1)) };
}

/** Throws OBS_FLEET_OTHER_CLUSTERS, OBS_FLEET_FULL. */
export function withTakenOver(fleet: Fleet, { name, clusters }: ProxyStatus, fileToken?: string): Fleet {
  const other = clusters.find(({ id }) => !fleet.clusters.some(each => each.id === id));
  if (other !== undefined)
    throw new ObError('OBS_FLEET_OTHER_CLUSTERS', { proxy: name, cluster: other.name, fleet: fleet.name });
  return withMember(fleet, { name, parameters: {}, invitation: null, tokenName: null, fileToken });
}

/** `cluster`: a name or a site id. Throws OBS_FLEET_NOT_FOUND, OBS_FLEET_LAST_CLUSTER. */
export function withoutCluster(fleet: Fleet, cluster: string): Fleet {
  const clusters = fleet.clusters.filter(({ id, name }) => id !== cluster && name !== cluster);
  if (clusters.length === fleet.clusters.length)
    throw new ObError('OBS_FLEET_NOT_FOUND', { what: `cluster in fleet '${fleet.name}'`, name: cluster });
  if (clusters.length === 0) throw new ObError('OBS_FLEET_LAST_CLUSTER', { cluster, fleet: fleet.name });
  return { ...fleet, clusters };
}

/** Pushes the one parameter to every member. `text` is JSON. Throws OBS_FLEET_PARAMETER. */
export function withParameter(
  fleet: Fleet,
  parameter: ProxyParameterName,
  text: string,
  time: number,
): Fleet {
  const { data: value } = proxyParametersSchema.shape[parameter].safeParse(jsonOf(text));
  if (value === undefined)
    throw new ObError('OBS_FLEET_PARAMETER', { parameter, value: text, range: rangeOf(parameter) });
  const [before, after] = [JSON.stringify(valuesOf(fleet)[parameter]), JSON.stringify(value)];
  const changes = before === after ? [] : [{ time, parameter, before, after }];
  const set = <Holder extends Fleet | Member>(holder: Holder): Holder => ({
    ...holder,
    parameters: { ...holder.parameters, [parameter]: value },
  });
  return {
    ...set(fleet),
    members: fleet.members.map(set),
    history: [...changes, ...fleet.history].slice(0, parameterHistoryMax),
  };
}

export const withRefreshed = (fleet: Fleet, names: readonly string[]): Fleet => ({
  ...fleet,
  members: fleet.members.map(member =>
    names.includes(member.name) ? { ...member, parameters: valuesOf(fleet) } : member,
  ),
});

export function driftOf(fleet: Fleet, status: ProxyStatus): string[] {
  const values = valuesOf(fleet);
  const lacking = (all: ProxyStatus['clusters'] | Fleet['clusters'], known: readonly { id: string }[]) =>
    all.filter(({ id }) => !known.some(each => each.id === id)).map(({ name }) => name);
  return [
    ...proxyParameterNames
      .filter(
        name =>
          name in status.parameters &&
          JSON.stringify(status.parameters[name]) !== JSON.stringify(values[name]),
      )
      .map(
        name => `${name} is ${JSON.stringify(status.parameters[name])}, not ${JSON.stringify(values[name])}`,
      ),
    ...lacking(fleet.clusters, status.clusters).map(name => `does not serve cluster ${name}`),
    ...lacking(status.clusters, fleet.clusters).map(name => `still serves cluster ${name}`),
  ];
}

export const runningInfo = (status: ProxyStatus, drift: readonly string[]): ProxyInfo => {
  const { name, address, version, installed, sessions } = status;
  return { name, state: 'RUNNING', address, version, installed, sessions, drift };
};

export function memberInfo(fleet: Fleet, { name, invitation }: Member, status?: ProxyStatus): ProxyInfo {
  if (status !== undefined) return runningInfo(status, driftOf(fleet, status));
  const state = invitation === null ? 'UNREACHABLE' : 'JOINING';
  return { name, state, address: null, version: null, installed: [], sessions: 0, drift: [] };
}

export const parametersOf = (fleet: Fleet): FleetParameters => ({
  parameters: proxyParameterNames.map(name => ({
    name,
    value: JSON.stringify(valuesOf(fleet)[name]),
    default: JSON.stringify(proxyParameterDefaults[name]),
    range: rangeOf(name),
    description: proxyParametersSchema.shape[name].description ?? '',
  })),
  history: fleet.history,
});

function rangeOf(name: ProxyParameterName): string {
  const schema = proxyParametersSchema.shape[name].unwrap();
  if (schema instanceof z.ZodNumber) return `${schema.minValue} … ${schema.maxValue}`;
  if (schema instanceof z.ZodBoolean) return 'true | false';
  return schema instanceof z.ZodArray ? '["name", …]' : '{"name": weight, …}';
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
