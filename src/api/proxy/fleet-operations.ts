/** The operations on proxy fleets. Each runs at the root service and takes its request body as it is. */
import { z } from 'zod';
import { checkLoginSchema } from './fleet-protocol.ts';
import type {
  FleetChange,
  FleetList,
  FleetParameters,
  FleetPerformance,
  FleetRequests,
} from './fleet-types.ts';
import { proxyParameterNames } from './proxy-parameters.ts';
import type { Progress } from '../tenant-types.ts';

/** How far back a proxy keeps its load, and its requests. */
export const loadMinutesMax = 1_440;
export const trafficMinutesMax = 60;

const fleet = z.string().regex(/^\w[\w.-]{0,63}$/, 'must be 1 to 64 letters, digits, "_", "." or "-"');
export const proxyName = z.string().regex(/^[\w[][\w.:[\]-]{0,299}$/, 'must be a name or host:port');
const flag = z.boolean().default(false);
/** Null selects every proxy of the fleet. */
const proxyOrAll = proxyName.nullable().default(null);
/** The gate of a rolling operation also logs in as this user. */
const login = checkLoginSchema.nullable().default(null);

const row = <const Method extends string, Input extends z.ZodType>(
  method: Method,
  summary: string,
  changes: boolean,
  input: Input,
) => ({
  summary,
  input,
  changes,
  method,
  parameters: (body: z.output<Input>): [z.output<Input>] => [body],
  route: { runsAt: 'root', arity: 1, repeatable: !changes } as const,
});

const change = <const Method extends string, Shape extends z.ZodRawShape>(
  method: Method,
  summary: string,
  shape: Shape,
) => row(method, summary, true, z.strictObject({ fleet, ...shape, planOnly: flag }));

export const fleetOperations = {
  'proxy-list': row('proxies', 'List the proxy fleets and their proxies.', false, z.strictObject({})),
  'proxy-fleet-create': change('createFleet', 'Create an empty proxy fleet for this cluster.', {}),
  'proxy-fleet-take-over': change('takeOverFleet', 'Create a fleet from running proxies.', {
    proxies: z.array(proxyName).min(1).max(256),
  }),
  'proxy-fleet-delete': change('deleteFleet', 'Stop the proxies of a fleet and delete it.', { force: flag }),
  'proxy-fleet-connect': change('connectFleet', 'Add a connectable cluster to a fleet.', {
    /** An API address of the cluster, and an admin token for it, which is not stored. Null: this cluster. */
    site: z
      .strictObject({
        url: z.string().regex(/^https?:\/\/[\w.:[\]-]{1,280}\/?$/, 'must be http(s)://host:port'),
        secret: z.string().regex(/^[!-~]{1,300}$/, 'must be an API token'),
      })
      .nullable()
      .default(null),
  }),
  'proxy-fleet-disconnect': change('disconnectFleet', 'Remove a connectable cluster from a fleet.', {
    cluster: z.string().min(1).max(300),
  }),
  'proxy-add': change('addProxy', 'Add a proxy to a fleet, and return its join token once.', {
    proxy: proxyName,
  }),
  'proxy-take-over': change('takeOverProxy', 'Add a running proxy to a fleet.', { proxy: proxyName }),
  'proxy-delete': change('deleteProxy', 'Stop a proxy and remove it from its fleet.', {
    proxy: proxyName,
    force: flag,
  }),
  'proxy-parameters': row(
    'proxyParameters',
    'List the parameters of a fleet, and their history.',
    false,
    z.strictObject({ fleet }),
  ),
  'proxy-set': change('setProxyParameter', 'Set a parameter on all proxies of a fleet.', {
    parameter: z.enum(proxyParameterNames),
    /** The value as JSON text. */
    value: z.string().min(1).max(2_000),
  }),
  'proxy-refresh': change('refreshProxies', 'Give proxies all parameters of their fleet.', {
    proxy: proxyOrAll,
  }),
  'proxy-restart': change('restartProxies', 'Restart one proxy, or all of a fleet in turn.', {
    proxy: proxyOrAll,
    login,
  }),
  'proxy-upgrade': change('upgradeProxies', 'Switch one proxy, or all in turn, to an installed version.', {
    proxy: proxyOrAll,
    version: z.string().regex(/^\w[\w.+-]{0,63}$/, 'must be the name of an installed version, not a path'),
    login,
  }),
  'proxy-performance': row(
    'proxyPerformance',
    'Show the load and response time of a fleet and its proxies.',
    false,
    z.strictObject({ fleet, proxy: proxyOrAll, minutes: z.int().min(1).max(loadMinutesMax).default(60) }),
  ),
  'proxy-requests': row(
    'proxyRequests',
    'Show requests by tenant and digest, slow and failed requests, and disconnects.',
    false,
    z.strictObject({
      fleet,
      proxy: proxyOrAll,
      tenant: z.string().min(1).max(64).nullable().default(null),
      minutes: z.int().min(1).max(trafficMinutesMax).default(30),
    }),
  ),
};

type Row = (typeof fleetOperations)[keyof typeof fleetOperations];

export type FleetInput<Method extends Row['method']> = z.output<Extract<Row, { method: Method }>['input']>;

interface ReadResults {
  proxies: FleetList;
  proxyParameters: FleetParameters;
  proxyPerformance: FleetPerformance;
  proxyRequests: FleetRequests;
}

export type FleetOperations = {
  readonly [Method in Row['method']]: (
    input: FleetInput<Method>,
    progress?: Progress,
  ) => Promise<Method extends keyof ReadResults ? ReadResults[Method] : FleetChange>;
};
