/**
 * Tenant-wide user privileges. Pure. A user cannot grant, revoke or reset anything beyond their own
 * privileges, so the right to create users does not lead to root access.
 */
import { ObError } from '../base/errors.ts';
import { backquoted, firstToken, sqliteTokens } from '../base/sqlite-script.ts';
import { accountOf } from './accounts.ts';
import type { EnginePlan, Privilege } from './plan.ts';

export type PrivilegeSet = ReadonlySet<Privilege>;

const dataPrivileges: readonly Privilege[] = ['SELECT', 'INSERT', 'UPDATE', 'DELETE'];

/** The parts of DDL. */
const schemaPrivileges: readonly Privilege[] = [
  'CREATE',
  'DROP',
  'REFERENCES',
  'INDEX',
  'ALTER',
  'CREATE VIEW',
  'TRIGGER',
];

/** What `GRANT ALL ON db.*` gives. */
export const databasePrivileges: readonly Privilege[] = [...dataPrivileges, ...schemaPrivileges];

/** What `GRANT ALL ON *.*` gives. */
export const globalPrivileges: readonly Privilege[] = [
  ...databasePrivileges,
  'SUPER',
  'REPLICATION SLAVE',
  'CREATE USER',
];

/** The parts of ALL. */
const everyPrivilege: readonly Privilege[] = [...globalPrivileges, 'GRANT OPTION'];

const known: ReadonlySet<string> = new Set<string>(['ALL', 'DDL', ...everyPrivilege]);

export function holds(held: PrivilegeSet, wanted: Privilege): boolean {
  if (held.has('ALL') || held.has(wanted)) return true;
  if (wanted === 'ALL') return covers(held, everyPrivilege);
  if (wanted === 'DDL') return covers(held, schemaPrivileges);
  return held.has('DDL') && schemaPrivileges.includes(wanted);
}

export function mustHold(held: PrivilegeSet, privilege: Privilege): void {
  if (!holds(held, privilege)) throw new ObError('OBS_SQL_PRIVILEGE', { privilege });
}

const covers = (held: PrivilegeSet, wanted: readonly Privilege[]): boolean =>
  wanted.every(privilege => holds(held, privilege));

/** Throws OBS_SQL_PRIVILEGE. A change of the schema that its dialect has not classified needs all of DDL. */
export function mustAllow(
  held: PrivilegeSet,
  plan: Pick<EnginePlan, 'class' | 'schemaNeeds' | 'alsoNeeds'> & { readonly sql?: string },
): void {
  if (plan.class === 'ddl') for (const privilege of plan.schemaNeeds ?? ['DDL']) mustHold(held, privilege);
  else if (plan.class === 'select') {
    if (!holds(held, 'SELECT') && !selectsOnlyValues(plan.sql ?? '')) mustHold(held, 'SELECT');
  } else if (plan.class !== 'savepoint' && plan.class !== 'show')
    mustHold(held, privilegeOfClass[plan.class]);
  if (plan.alsoNeeds !== undefined) for (const privilege of plan.alsoNeeds) mustHold(held, privilege);
}

/**
 * Drivers and pools send `SELECT 1` and read variables for every user, so such a query needs no privilege.
 * `IN` and calls are excluded, because `IN` can name a table and a function can read one.
 */
const selectsOnlyValues = (sql: string): boolean =>
  firstToken(sql) === 'select' && !sqliteTokens(sql).some(({ text }) => ['from', 'in', '('].includes(text));

const privilegeOfClass = { insert: 'INSERT', update: 'UPDATE', delete: 'DELETE' } as const;

/**
 * The parts of DDL that a change of the schema needs in MySQL. `words` are its keywords in lower case and its
 * symbols, in either dialect.
 */
export function schemaNeedsOf(words: readonly string[]): Privilege[] {
  const [verb] = words;
  // A word after `=` is the name of a DEFINER.
  const object = words.find((word, at) => /^(table|index|view|trigger)$/.test(word) && words[at - 1] !== '=');
  const ifUsed = (isUsed: boolean, ...privileges: Privilege[]): Privilege[] => (isUsed ? privileges : []);
  if (verb === 'truncate') return ['DROP'];
  if (verb === 'rename') return ['ALTER', 'DROP', 'CREATE'];
  if (verb !== 'create' && verb !== 'alter' && verb !== 'drop') return ['ALTER'];
  if (object === 'index') return ['INDEX'];
  if (object === 'trigger') return ['TRIGGER'];
  if (verb === 'drop') return ['DROP'];
  const replaces = words[1] === 'or';
  if (object === 'view') return ['CREATE VIEW', ...ifUsed(replaces || verb === 'alter', 'DROP')];
  const references = ifUsed(words.includes('references'), 'REFERENCES');
  if (verb === 'create') return ['CREATE', ...ifUsed(replaces, 'DROP'), ...references];
  const renames = words.some(
    (word, at) => word === 'rename' && !/^(column|index|key)$/.test(words[at + 1] ?? ''),
  );
  return ['ALTER', ...ifUsed(renames, 'DROP', 'CREATE'), ...references];
}

/** Lists the single privileges, without the names ALL and DDL. */
export const partsOf = (held: PrivilegeSet): Privilege[] =>
  everyPrivilege.filter(privilege => holds(held, privilege));

export const granted = (held: PrivilegeSet, more: readonly Privilege[]): PrivilegeSet =>
  new Set([...held, ...more]);

/** Taking one privilege from ALL or DDL leaves the others. */
export const revoked = (held: PrivilegeSet, less: readonly Privilege[]): PrivilegeSet =>
  new Set(partsOf(held).filter(privilege => !holds(new Set(less), privilege)));

/** The stored form. */
export function privilegesText(held: PrivilegeSet): string {
  if (holds(held, 'ALL')) return 'ALL';
  const hasDdl = holds(held, 'DDL');
  const names = partsOf(held).map(name => (hasDdl && schemaPrivileges.includes(name) ? 'DDL' : name));
  return [...new Set(names)].join(',');
}

/** Names this version does not know (written by a newer one) grant nothing here. */
export const parsePrivileges = (text: string): PrivilegeSet =>
  new Set(text.split(',').filter((name): name is Privilege => known.has(name)));

export function grantsText(account: string, held: PrivilegeSet): string {
  const { name, host } = accountOf(account);
  const listed = globalPrivileges.filter(privilege => holds(held, privilege));
  const list = listed.length === globalPrivileges.length ? 'ALL PRIVILEGES' : listed.join(', ') || 'USAGE';
  const option = holds(held, 'GRANT OPTION') ? ' WITH GRANT OPTION' : '';
  return `GRANT ${list} ON *.* TO ${backquoted(name)}@${backquoted(host)}${option}`;
}
