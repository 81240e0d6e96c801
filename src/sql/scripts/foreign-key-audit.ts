/**
 * Checks foreign keys inside a migration's transaction, where SQLite does not: it finds new rows without a
 * parent, and statements that need a cascade while foreign keys are off.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { doubleQuoted, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { findOrphans, hasNewOrphans, type Orphans, type Query } from './orphans.ts';

/** A foreign key whose parent table exists. */
interface ForeignKey {
  readonly child: string;
  readonly parent: string;
  /** Pairs of the child's and the parent's column. */
  readonly columns: readonly (readonly [string, string])[];
  readonly actsOnDelete: boolean;
  readonly actsOnUpdate: boolean;
}

/** What a statement may do to a table, whose name is in lower case. */
type Write = `${'insert' | 'replace' | 'update' | 'delete'} ${string}`;

const allKeys = "sqlite_schema AS t JOIN pragma_foreign_key_list(t.name) AS f ON t.type = 'table'";
const keysSql = `SELECT lower(t.name), lower(f."table"), json_group_array(json_array(f."from", c.name)),
    f.on_delete NOT IN ('NO ACTION', 'RESTRICT'), f.on_update NOT IN ('NO ACTION', 'RESTRICT')
  FROM ${allKeys} JOIN pragma_table_xinfo(f."table") AS c
    ON iif(f."to" IS NULL, c.pk = f.seq + 1, lower(c.name) = lower(f."to"))
  GROUP BY t.name, f.id`;
/** The definitions that make a write to a table do more than its statement says. */
const sideEffectsSql = `SELECT tbl_name, type, sql FROM sqlite_schema
  WHERE type = 'trigger' OR (type = 'table' AND sql LIKE '%conflict%replace%')`;
/** The name of a guard trigger, and the text of its error, are this and a number. */
const guardPrefix = '__obs_check';

const refusal = (why: string): ObError => new ObError('OBS_MIGRATION_FOREIGN_KEY', { why });
const missedCascade = ({ parent, child }: ForeignKey): ObError =>
  refusal(`a change of table '${parent}' would have to cascade to table '${child}'`);

export class ForeignKeyAudit {
  readonly #query: Query;
  #before: ReadonlyMap<string, Orphans> | undefined;

  constructor(query: Query) {
    this.#query = query;
  }

  /** Whether the table has rows, and another table has a foreign key to it. */
  async isParent(table: string): Promise<boolean> {
    const keys = await this.#keys();
    const key = keys.find(({ parent, child }) => parent !== child && parent.toLowerCase() === table);
    return key !== undefined && this.#hasRows(key.parent);
  }

  /** The next `finish` covers the statements from here on. Rows that lack a parent already are tolerated. */
  async start(): Promise<void> {
    this.#before ??= await this.#orphans();
  }

  /** Throws OBS_MIGRATION_FOREIGN_KEY. */
  async finish(): Promise<void> {
    const before = this.#before;
    if (before === undefined) return;
    this.#before = undefined;
    const after = await this.#orphans();
    // A table with a new name may be one of these, renamed.
    const ofVanished = [...before].filter(([table]) => !after.has(table)).map(([, orphans]) => orphans);
    for (const [table, orphans] of after) {
      const own = before.get(table);
      const candidates = own === undefined ? ofVanished : [own];
      if (orphans.count === 0 || candidates.some(old => !hasNewOrphans(old, orphans))) continue;
      throw refusal(
        orphans.count === Infinity
          ? `table '${table}' would refer to columns that are not a unique key`
          : `table '${table}' would have rows without a parent`,
      );
    }
  }

  /**
   * Runs a write while foreign keys are off, and refuses it if a cascade would have changed a row. Counting
   * orphans cannot show that, because another parent may take the old key.
   */
  async refusingCascades<Result>(sql: string, run: () => Promise<Result>): Promise<Result> {
    const writes = await this.#writesWithEffects(sql);
    if ([...writes].every(write => write.startsWith('insert '))) return run();
    const keys = await this.#keys();
    // The rows that REPLACE deletes fire no trigger.
    const replaced = keys.find(key => key.actsOnDelete && writes.has(`replace ${key.parent.toLowerCase()}`));
    if (replaced !== undefined && (await this.#hasRows(replaced.parent))) throw missedCascade(replaced);
    const guards = keys
      .flatMap(key => cascadeEvents(key, writes).map(event => ({ key, event })))
      .map((guard, at) => ({ ...guard, name: `${guardPrefix}${at}` }));
    for (const { name, event } of guards)
      await this.#query(`CREATE TRIGGER ${name} ${event} BEGIN SELECT RAISE(ABORT, '${name}'); END`);
    // An error ends the migration, whose rollback removes the guards.
    const result = await run().catch((error: unknown) => {
      const raised = isObError(error, 'OBS_SQL_RAISED') ? error.details['message'] : undefined;
      const guard = guards.find(({ name }) => name === raised);
      throw guard === undefined ? error : missedCascade(guard.key);
    });
    for (const { name } of guards) await this.#query(`DROP TRIGGER ${name}`);
    return result;
  }

  /** The writes of a statement, and of the triggers and conflict clauses that it may set off. */
  async #writesWithEffects(sql: string): Promise<ReadonlySet<Write>> {
    const effects = Map.groupBy(await this.#query(sideEffectsSql), ([table]) => String(table).toLowerCase());
    const writes = new Set(writesOf(sql));
    // The loop also visits the writes that it adds.
    for (const write of writes) {
      const table = write.slice(write.indexOf(' ') + 1);
      for (const [, type, definition] of effects.get(table) ?? []) {
        if (type === 'trigger') for (const effect of writesOf(String(definition))) writes.add(effect);
        else if (write.startsWith('insert ')) writes.add(`replace ${table}`);
      }
    }
    return writes;
  }

  async #hasRows(table: string): Promise<boolean> {
    return (await this.#query(`SELECT 1 FROM ${doubleQuoted(table)} LIMIT 1`)).length > 0;
  }

  async #keys(): Promise<ForeignKey[]> {
    return (await this.#query(keysSql)).map(([child, parent, columns, onDelete, onUpdate]) => ({
      child: String(child),
      parent: String(parent),
      columns: JSON.parse(String(columns)) as ForeignKey['columns'],
      actsOnDelete: Number(onDelete) === 1,
      actsOnUpdate: Number(onUpdate) === 1,
    }));
  }

  async #orphans(): Promise<Map<string, Orphans>> {
    const orphans = new Map<string, Orphans>();
    for (const [name] of await this.#query(`SELECT DISTINCT lower(t.name) FROM ${allKeys}`))
      orphans.set(String(name), await findOrphans(this.#query, String(name)));
    return orphans;
  }
}

/** The writes in the text of a statement or a trigger. */
function* writesOf(sql: string): Generator<Write> {
  const tokens = [...sqliteTokens(sql)];
  const word = (at: number): string | undefined => tokens[at]?.text;
  const tableAt = (at: number): string => tokenName(sql, tokens[word(at + 1) === '.' ? at + 2 : at]);
  let inserted = '';
  for (const [at, { text }] of tokens.entries()) {
    if (text === 'into') {
      inserted = tableAt(at + 1);
      yield word(at - 1) === 'replace' ? `replace ${inserted}` : `insert ${inserted}`;
    } else if (text === 'delete' && word(at + 1) === 'from') yield `delete ${tableAt(at + 2)}`;
    else if (text === 'update' && word(at - 1) === 'do') yield `update ${inserted}`;
    else if (text === 'update') {
      const table = tableAt(word(at + 1) === 'or' ? at + 3 : at + 1);
      yield `update ${table}`;
      if (word(at + 2) === 'replace') yield `replace ${table}`;
    }
  }
}

/** The trigger events at which the key would cascade during these writes. */
function cascadeEvents(key: ForeignKey, writes: ReadonlySet<Write>): string[] {
  const table = key.parent.toLowerCase();
  const columns = key.columns.map(pair => pair.map(doubleQuoted));
  const matches = columns.map(([from, to]) => `OLD.${to} = child.${from}`).join(' AND ');
  const changes = columns.map(([, to]) => `OLD.${to} IS NOT NEW.${to}`).join(' OR ');
  const hasChild = `EXISTS (SELECT 1 FROM ${doubleQuoted(key.child)} AS child WHERE ${matches})`;
  const parent = doubleQuoted(key.parent);
  // Within one table, the same statement may delete the children too. `finish` finds those that it leaves.
  const guardsDelete = key.actsOnDelete && writes.has(`delete ${table}`) && key.child !== key.parent;
  const guardsUpdate = key.actsOnUpdate && writes.has(`update ${table}`);
  return [
    ...(guardsDelete ? [`AFTER DELETE ON ${parent} WHEN ${hasChild}`] : []),
    ...(guardsUpdate ? [`AFTER UPDATE ON ${parent} WHEN (${changes}) AND ${hasChild}`] : []),
  ];
}
