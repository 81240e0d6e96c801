/** Derives a valid input for any operation from its schema, so that a new row needs no case of its own. */
import { z } from 'zod';
import { type OperationName, operations } from '../../../src/api/operations.ts';
import type { Site } from '../clusters/server.ts';

export interface Target {
  readonly tenant: string;
  /** The tenant and, for a group, a second one. */
  readonly members: readonly string[];
  readonly site: Site;
  readonly other: Site;
  readonly archive: string;
  /** The archive covers this SCN, which is after the tenant's last commit. */
  readonly scn: number;
}

type Fields = Record<string, unknown>;

const tenantFields = ['name', 'tenant', 'pattern'];

/** Values for required fields, by the field's name. */
const usualValues = ({ tenant, members, site, other, archive, scn }: Target): Fields => ({
  members,
  server: site.servers.at(-1)?.clusterAddress,
  source: `SERVICE=${other.peerAddresses} USER=root@${tenant} PASSWORD=secret`,
  dest: `LOCATION=${archive}`,
  from: `${archive}?tenant=${tenant}`,
  untilScn: scn,
  mode: 'maximum-protection',
  sql: 'INSERT INTO list (id) VALUES (0)',
  id: '0123456789abcdef',
  when: '1d',
});

/** For operations that the usual values would not take as far as their work or their guards. */
const particularValues = ({
  tenant,
  members,
  other,
  archive,
}: Target): { [Name in OperationName]?: Fields } => ({
  'tenant-alter': { primaryZone: 'zone1' },
  'tenant-sign-up': { name: `${tenant}_new`, template: tenant, secret: 'a secret of this sign-up' },
  'tenant-erase': { planOnly: false },
  'cluster-set': { value: '10s' },
  'standby-forget': { site: other.id },
  'standby-recover': { until: 'cancel' },
  'standby-source': { source: `LOCATION=${archive}?tenant=${tenant}` },
  'standby-create': { name: `${tenant}_copy` },
  'archive-state': { state: 'DEFER' },
  'archive-accept': { dest: archive },
  'archive-default': { dest: archive },
  restore: { name: `${tenant}_copy` },
  'site-restore': { from: archive },
  'group-create': { name: `${tenant}_group` },
  'group-restore': {
    name: `${tenant}_group`,
    members: members.map(name => ({ name: `${name}_copy`, from: `${archive}?tenant=${name}` })),
  },
});

type Schema = z.core.JSONSchema.JSONSchema;

const schemaOf = (operation: OperationName): Schema =>
  z.toJSONSchema(operations[operation].input, { io: 'input', unrepresentable: 'any' });

const tenantFieldsOf = (operation: OperationName): string[] =>
  Object.keys(schemaOf(operation).properties ?? {}).filter(field => tenantFields.includes(field));

/** How many tenants the operation's input names. */
export function tenantsNamedBy(operation: OperationName): number {
  if (schemaOf(operation).properties?.['members'] !== undefined) return 2;
  return Math.min(tenantFieldsOf(operation).length, 1);
}

function simplestValue(schema: Schema, usual: Fields): unknown {
  if (schema.anyOf !== undefined) return simplestValue(schema.anyOf[0] as Schema, usual);
  switch (schema.type) {
    case 'object':
      return Object.fromEntries(
        (schema.required ?? []).map(field => [
          field,
          usual[field] ?? simplestValue(schema.properties?.[field] as Schema, usual),
        ]),
      );
    case 'array':
      return [simplestValue(schema.items as Schema, usual)];
    case 'string':
      return schema.const ?? schema.enum?.[0] ?? 'sample';
    case 'boolean':
      return false;
    default:
      return schema.minimum ?? 0;
  }
}

export function inputOf(operation: OperationName, target: Target): Fields {
  const input = {
    ...(simplestValue(schemaOf(operation), usualValues(target)) as Fields),
    ...Object.fromEntries(tenantFieldsOf(operation).map(field => [field, target.tenant])),
    ...particularValues(target)[operation],
  };
  const { error } = operations[operation].input.safeParse(input);
  if (error !== undefined) throw new Error(`add a value for ${operation} to this file: ${error.message}`);
  return input;
}
