/**
 * Parser for CREATE TENANT, CREATE STANDBY TENANT, ALTER TENANT and DROP TENANT. Statements of OceanBase's
 * resource model are rejected by name.
 */
import type { TenantPlacement } from '../../api/cluster/cluster-types.ts';
import { ObError } from '../../base/errors.ts';
import type { TokenCursor } from '../dialect/lex/token-cursor.ts';
import { optionalEquals } from './clauses.ts';
import type { AdminStatement, PlacementClauses } from './statement.ts';

const notYet = (what: string): ObError => new ObError('OBS_SQL_NOT_SUPPORTED_YET', { what });

/** Null when the statement is not about tenants or resources. */
export function parseTenantStatement(cursor: TokenCursor, sys: boolean): AdminStatement | null {
  const verb = cursor.word();
  if (verb !== 'create' && verb !== 'drop' && verb !== 'alter' && verb !== 'purge' && verb !== 'flashback')
    return null;
  const subject = cursor.word(1);
  const sysOnly = (what: string): void => {
    if (!sys) throw new ObError('OBS_SQL_SYS_ONLY', { what });
  };
  if (subject === 'resource') {
    const kind = cursor.word(2);
    if (kind !== 'unit' && kind !== 'pool') return null;
    throw notYet(`${verb.toUpperCase()} RESOURCE ${kind.toUpperCase()}`);
  }
  if (subject === 'standby' && cursor.word(2) === 'tenant' && verb === 'create') {
    sysOnly('CREATE STANDBY TENANT');
    cursor.at += 3;
    return createStandbyTenant(cursor);
  }
  if (subject !== 'tenant') return null;
  sysOnly(`${verb.toUpperCase()} TENANT`);
  cursor.at += 2;
  if (verb === 'create') return createTenant(cursor);
  if (verb === 'drop') return dropTenant(cursor);
  if (verb === 'alter') return alterTenant(cursor);
  throw notYet(`${verb.toUpperCase()} TENANT`);
}

/** Unsupported options. They are rejected, because ignoring them would mislead the user. */
const laterOptions = new Set([
  'resource_pool_list',
  'zone_list',
  'replica_num',
  'unit_num',
  'enable_extended_rowid',
]);

/** By the name of an option: parses its value. */
const optionValues = new Map<string, (cursor: TokenCursor) => TenantOptions>([
  ['log_restore_source', cursor => ({ source: cursor.string() })],
  ['locality', cursor => ({ locality: cursor.string() })],
  ['primary_zone', cursor => ({ primaryZone: cursor.nameOrString() })],
  ['enable_arbitration_service', cursor => ({ arbitration: switchValue(cursor) })],
  ['root_password', cursor => ({ rootPassword: cursor.string() })],
  ['page_size', cursor => ({ pageBytes: pageSize(cursor) })],
  ['auto_vacuum', cursor => ({ autoVacuum: switchValue(cursor) })],
]);

interface TenantOptions extends TenantPlacement {
  readonly pageBytes?: number;
  readonly autoVacuum?: boolean;
  readonly collation?: string;
  readonly rootPassword?: string;
  readonly source?: string;
}

function tenantOptions(cursor: TokenCursor): TenantOptions {
  const options: TenantOptions = {};
  while (!cursor.done && cursor.word() !== 'set') {
    Object.assign(options, oneOption(cursor));
    cursor.takeSymbol(',');
  }
  if (cursor.take('set')) {
    do {
      const at = cursor.at;
      const name = cursor.name().toLowerCase();
      cursor.expectSymbol('=');
      const value = cursor.nameOrString();
      if (name !== 'ob_tcp_invited_nodes' || value !== '%') {
        if (!/^[a-z_]+$/.test(name)) throw cursor.statement.errorAt(at);
        throw notYet(`CREATE TENANT … SET ${name}`);
      }
    } while (cursor.takeSymbol(','));
  }
  cursor.expectEnd();
  return options;
}

function oneOption(cursor: TokenCursor): TenantOptions {
  const name = cursor.word();
  if (laterOptions.has(name)) throw notYet(`the tenant option ${name.toUpperCase()}`);
  const parseValue = optionValues.get(name);
  if (parseValue !== undefined) {
    cursor.at++;
    optionalEquals(cursor);
    return parseValue(cursor);
  }
  if (!['character', 'charset', 'default', 'collate', 'comment'].includes(name)) throw cursor.error();
  cursor.take('default');
  const isCollation = cursor.word() === 'collate';
  if (cursor.take('character')) cursor.expect('set');
  else cursor.at++;
  optionalEquals(cursor);
  const value = cursor.nameOrString().toLowerCase();
  if (isCollation && /^\w{1,60}_(ci|cs|bin)$/.test(value)) return { collation: value };
  if (name === 'comment' || (!isCollation && /^utf8(mb[34])?$/.test(value))) return {};
  throw notYet(isCollation ? 'this collation for a tenant' : "a tenant's character set other than utf8mb4");
}

function pageSize(cursor: TokenCursor): number {
  const bytes = cursor.integer();
  if (bytes >= 512 && bytes <= 65_536 && (bytes & (bytes - 1)) === 0) return bytes;
  throw new ObError('OBS_SQL_ARGUMENT', { what: 'PAGE_SIZE: expected a power of two from 512 to 65536' });
}

function createTenant(cursor: TokenCursor): AdminStatement {
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const name = cursor.nameOrString();
  const sourceAt = cursor.ahead('log_restore_source').at;
  const {
    source,
    pageBytes = null,
    autoVacuum,
    collation,
    rootPassword = null,
    ...placement
  } = tenantOptions(cursor);
  if (source !== undefined) throw cursor.statement.errorAt(sourceAt);
  const settings = {
    pageBytes,
    rootPassword,
    ...(autoVacuum === undefined ? {} : { autoVacuum }),
    ...(collation === undefined ? {} : { collation }),
  };
  return { kind: 'create-tenant', name, ifNotExists, ...settings, placement: placementOf(placement) };
}

const placementOf = ({ locality, primaryZone, arbitration }: TenantPlacement): PlacementClauses => ({
  locality: locality ?? null,
  primaryZone: primaryZone ?? null,
  arbitration: arbitration ?? null,
});

/** Parses a boolean as OceanBase does: TRUE, FALSE, 1, 0, ON, OFF, YES or NO. */
function switchValue(cursor: TokenCursor): boolean {
  const at = cursor.at;
  const token = cursor.statement.tokens[at];
  const text = token?.kind === 'number' ? String(cursor.integer()) : cursor.nameOrString().toLowerCase();
  if (['true', '1', 'on', 'yes'].includes(text)) return true;
  if (['false', '0', 'off', 'no'].includes(text)) return false;
  throw cursor.statement.errorAt(at);
}

/** ALTER TENANT t [SET] LOCALITY = '…', PRIMARY_ZONE = '…', ENABLE_ARBITRATION_SERVICE = true|false. */
function alterTenant(cursor: TokenCursor): AdminStatement {
  const name = cursor.nameOrString();
  cursor.take('set');
  const at = cursor.at;
  const { pageBytes, autoVacuum, collation, rootPassword, source, ...options } = tenantOptions(cursor);
  const hasOthers = (pageBytes ?? autoVacuum ?? collation ?? rootPassword ?? source) !== undefined;
  if (hasOthers || Object.keys(options).length === 0) throw cursor.statement.errorAt(at);
  return { kind: 'alter-tenant', name, placement: placementOf(options) };
}

function createStandbyTenant(cursor: TokenCursor): AdminStatement {
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const name = cursor.nameOrString();
  const { source = '', ...options } = tenantOptions(cursor);
  if ((options.autoVacuum ?? options.pageBytes ?? options.collation ?? options.rootPassword) !== undefined)
    throw new ObError('OBS_SQL_ARGUMENT', {
      what: 'a standby inherits AUTO_VACUUM, PAGE_SIZE, COLLATE and ROOT_PASSWORD from its primary',
    });
  return { kind: 'create-standby-tenant', name, ifNotExists, source, placement: placementOf(options) };
}

function dropTenant(cursor: TokenCursor): AdminStatement {
  const ifExists = cursor.take('if', 'exists');
  const name = cursor.nameOrString();
  const force = cursor.takeOne('force', 'purge') === 'force';
  cursor.expectEnd();
  return { kind: 'drop-tenant', name, ifExists, force };
}
