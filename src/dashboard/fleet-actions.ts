/** The changes to a proxy fleet that the dashboard offers: the fields of each, and its request. */
import type { FleetChange, FleetInfo, ProxyInfo } from '../api/proxy/fleet-types.ts';
import type { ProxyParameterName } from '../api/proxy/proxy-parameters.ts';
import type { Progress } from '../api/tenant-types.ts';
import { api } from './live.ts';

export interface Field {
  readonly name:
    | 'fleet'
    | 'proxy'
    | 'cluster'
    | 'url'
    | 'secret'
    | 'parameter'
    | 'value'
    | 'version'
    | 'force';
  readonly label: string;
  /** The first is the default; without any, the field is free text. */
  readonly choices?: readonly string[];
}

export type Values = Readonly<Record<Field['name'], string>>;

export interface FleetAction {
  readonly label: string;
  readonly fields: readonly Field[];
  readonly send: (values: Values, planOnly: boolean, progress: Progress) => Promise<FleetChange>;
}

const all = '(all)';
const namesOf = (proxies: readonly ProxyInfo[]): string[] => proxies.map(({ name }) => name);
const proxyField = (choices: readonly string[]): Field => ({ name: 'proxy', label: 'Proxy', choices });
const oneOrAll = (proxy: string): string | null => (proxy === all ? null : proxy);
const fleetField: Field = { name: 'fleet', label: 'Name of the fleet' };
const forceField: Field = { name: 'force', label: 'Even if no proxy remains', choices: ['no', 'yes'] };

export const siteActions = (unmanaged: readonly ProxyInfo[]): FleetAction[] => [
  {
    label: 'Create fleet',
    fields: [fleetField],
    send: ({ fleet }, planOnly) => api.call('proxy-fleet-create', { fleet, planOnly }),
  },
  {
    label: 'Take over as a fleet',
    fields: [fleetField, proxyField([all, ...namesOf(unmanaged)])],
    send: ({ fleet, proxy }, planOnly) =>
      api.call('proxy-fleet-take-over', {
        fleet,
        planOnly,
        proxies: proxy === all ? namesOf(unmanaged) : [proxy],
      }),
  },
];

export function fleetActions(
  { name: fleet, proxies, clusters }: FleetInfo,
  unmanaged: readonly ProxyInfo[],
  parameters: readonly string[],
): FleetAction[] {
  const selection = proxyField([all, ...namesOf(proxies)]);
  const versions = [...new Set(proxies.flatMap(({ installed }) => installed))];
  return [
    {
      label: 'Restart',
      fields: [selection],
      send: ({ proxy }, planOnly, progress) =>
        api.call('proxy-restart', { fleet, planOnly, proxy: oneOrAll(proxy) }, progress),
    },
    {
      label: 'Upgrade',
      fields: [selection, { name: 'version', label: 'Version', choices: versions }],
      send: ({ proxy, version }, planOnly, progress) =>
        api.call('proxy-upgrade', { fleet, planOnly, proxy: oneOrAll(proxy), version }, progress),
    },
    {
      label: 'Set parameter',
      fields: [
        { name: 'parameter', label: 'Parameter', choices: parameters },
        { name: 'value', label: 'Value, as JSON' },
      ],
      send: ({ parameter, value }, planOnly) =>
        api.call('proxy-set', { fleet, planOnly, parameter: parameter as ProxyParameterName, value }),
    },
    {
      label: 'Refresh',
      fields: [selection],
      send: ({ proxy }, planOnly) => api.call('proxy-refresh', { fleet, planOnly, proxy: oneOrAll(proxy) }),
    },
    {
      label: 'Add proxy',
      fields: [{ name: 'proxy', label: 'Name of the proxy' }],
      send: ({ proxy }, planOnly) => api.call('proxy-add', { fleet, planOnly, proxy }),
    },
    {
      label: 'Take over proxy',
      fields: [proxyField(namesOf(unmanaged))],
      send: ({ proxy }, planOnly) => api.call('proxy-take-over', { fleet, planOnly, proxy }),
    },
    {
      label: 'Delete proxy',
      fields: [proxyField(namesOf(proxies)), forceField],
      send: ({ proxy, force }, planOnly) =>
        api.call('proxy-delete', { fleet, planOnly, proxy, force: force === 'yes' }),
    },
    {
      label: 'Connect cluster',
      fields: [
        { name: 'url', label: 'API address of one of its servers (empty: this cluster)' },
        { name: 'secret', label: 'Its admin token, which is not stored' },
      ],
      send: ({ url, secret }, planOnly) =>
        api.call('proxy-fleet-connect', { fleet, planOnly, site: url === '' ? null : { url, secret } }),
    },
    {
      label: 'Disconnect cluster',
      fields: [{ name: 'cluster', label: 'Cluster', choices: clusters }],
      send: ({ cluster }, planOnly) => api.call('proxy-fleet-disconnect', { fleet, planOnly, cluster }),
    },
    {
      label: 'Delete fleet',
      fields: [forceField],
      send: ({ force }, planOnly) =>
        api.call('proxy-fleet-delete', { fleet, planOnly, force: force === 'yes' }),
    },
  ];
}
