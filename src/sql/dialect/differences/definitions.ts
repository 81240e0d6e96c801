/**
 * Applies `ob_refuse_differences` to the views, triggers and foreign key actions that a statement reaches.
 * They may be older than the setting or than a change of their tables, so their MySQL text is translated
 * again, and the translation is discarded. Definitions of the SQLite dialect keep SQLite's meaning.
 */
import { isObError } from '../../../base/errors.ts';
import { callsOf, namesIn, triggerHead } from '../../../base/sqlite-script.ts';
import { declarationOf, isNativeTrigger } from '../../../base/stored-schema.ts';
import { localFunction, utcFunction } from '../../../builtins/values/value-functions.ts';
import type { TableShape } from '../../plan.ts';
import {
  knownShape,
  knownShapes,
  portableLookup,
  type ShapeLookup,
  TableNeeded,
} from '../bind/shape-lookup.ts';
import { viewSource } from '../bind/view-queries.ts';
import { translateExpression } from '../data-statements.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { StatementText } from '../lex/statement-text.ts';
import { reservedWords } from '../parse/parser.ts';
import { textOf } from '../print/fragment.ts';
import { bodyText, newColumns, storedBody, textsOf } from '../schema/trigger-body.ts';
import { cascadeGuards, isArranged, stampsOnActions } from '../schema/triggers.ts';
import { sameName } from '../schema/table-rebuild.ts';
import { declaredTriggers, type Trigger, uniqueColumns } from '../writes/fired-triggers.ts';
import { rowIdKey } from '../writes/stored-values.ts';
import { literalCollation } from '../print/collations.ts';
import { isDeclaredTable } from '../print/column-values.ts';
import { keysOfChildren } from './foreign-keys.ts';
import { refusal, remedies, type TableUse } from './refusal.ts';

/** What a statement does to a table, itself or through a trigger or a foreign key's action. */
interface Use extends TableUse {
  /** True for a use by an AFTER trigger, which runs once the row has the values of SET NEW.column. */
  readonly isAfterRow?: boolean;
}

/** The uses that each use causes directly, by its JSON. */
type Effects = ReadonlyMap<string, readonly Use[]>;

const checkedText = (text: string): StatementText =>
  new StatementText(text, { ...defaultMode, refusesDifferences: true });

const zoneFunctions: readonly string[] = [localFunction, utcFunction];
const usesZone = (sql: string): boolean => callsOf(sql).some(name => zoneFunctions.includes(name));
const byTrigger = ({ uses }: StatementText): Use[] => uses.map(use => ({ ...use, by: 'trigger' }));

function checkView(
  shape: TableShape,
  { by, isLate = false }: Use,
  isUtc: boolean,
  shapeOf: ShapeLookup,
): readonly Use[] {
  if (declarationOf(shape.sql).source === undefined) return [];
  const text = viewSource(shape);
  if (text === undefined) throw refusal('a view has followed a rename of what it reads', remedies.again);
  if (by !== 'trigger' && !isLate) return [];
  // A trigger runs the view's SQLite text.
  const view = checkedText(text);
  const query = checkedText(
    `EXISTS (${view.source(view.find(0, view.tokens.length, 'as') + 1, view.tokens.length)})`,
  );
  const { fragment, isApproximate } = translateExpression(query, [0, query.tokens.length], {
    shapeOf: portableLookup(shapeOf),
    triggerTable: shape.name,
    collation: literalCollation(declarationOf(shape.sql).collation),
  });
  if (isApproximate || (!isUtc && usesZone(textOf(fragment))))
    throw refusal(
      "a trigger reads a view with SQLite's functions, in UTC",
      "write the view's query into the trigger",
    );
  return byTrigger(query).map(use => ({ ...use, isLate }));
}

/** Whether the trigger names a column that its stored text no longer has, because SQLite renamed it there. */
function followsRename(body: StatementText, current: string, stored: string): boolean {
  const [wanted, present] = [namesIn(current), namesIn(stored)];
  return body.tokens.some(({ kind, text }) => {
    const name = text.toLowerCase();
    const isName = kind === 'quoted' || (kind === 'word' && !reservedWords.includes(name) && name !== 'end');
    return isName && wanted.has(name) && !present.has(name);
  });
}

/** SET NEW.column updates the row after it is written, so it must not depend on that write or add to it. */
export function refuseLateAssignments(
  statement: StatementText,
  shape: TableShape,
  { timing, event, assigns }: Trigger,
  shapeOf: ShapeLookup,
): void {
  const remedy = 'supply the value in the statement instead of the trigger';
  const id = shape.columns.find(({ autoIncrement }) => autoIncrement)?.name.toLowerCase() ?? '';
  if (
    timing === 'BEFORE' &&
    event === 'INSERT' &&
    newColumns(statement, 0, statement.tokens.length).includes(id)
  )
    statement.differs(`a BEFORE INSERT trigger has another NEW.${id} than in MySQL`, 'use an AFTER trigger');
  if (assigns.length === 0) return;
  const referenced =
    event === 'UPDATE'
      ? keysOfChildren(shape, shapeOf).flatMap(({ to }) => (to.length === 0 ? shape.primaryKey : to))
      : [];
  const key = [...referenced, rowIdKey(shape) ?? ''].find(name => assigns.includes(name.toLowerCase()));
  if (key !== undefined)
    statement.differs(`a trigger assigns the key '${key}' after its row is written`, remedy);
}

const storedTriggers = ({ attached }: TableShape): string =>
  attached.flatMap(({ kind, sql }) => (kind === 'trigger' ? sql : [])).join(';');

function checkTrigger(shape: TableShape, trigger: Trigger, shapeOf: ShapeLookup): readonly Use[] {
  const [statement, stored] = [checkedText(bodyText(trigger.body)), storedTriggers(shape)];
  refuseLateAssignments(statement, shape, trigger, shapeOf);
  const outdatedFor = (text: StatementText): string[] =>
    [
      ...cascadeGuards(shape, trigger.event),
      ...textsOf(storedBody(text, shapeOf, { ...trigger, table: shape.name }).steps),
    ].filter(sql => !stored.includes(sql));
  // A dump and a retranslation store the text of a session that accepts differences.
  const outdated =
    outdatedFor(statement).length === 0 ? [] : outdatedFor(new StatementText(statement.text, defaultMode));
  if (followsRename(statement, outdated.join(';'), stored))
    throw refusal('a trigger has followed a rename of what it names', remedies.again);
  const attached = shape.attached.filter(
    ({ name, sql }) => !isNativeTrigger(name, sql) && triggerHead(sql).event === trigger.event,
  );
  if (outdated.length > 0 || (trigger.timing === 'AFTER' && !isArranged({ ...shape, attached })))
    throw refusal(
      'a trigger was translated for other tables, or by an earlier release',
      remedies.retranslate(shape.name),
    );
  return byTrigger(statement).map(use => ({ ...use, isAfterRow: trigger.timing === 'AFTER' }));
}

/** Returns what the actions of foreign keys do to the children of the rows. */
function checkActions(parent: TableShape, { event, columns }: Use, shapeOf: ShapeLookup): Use[] {
  return keysOfChildren(parent, shapeOf).flatMap(({ child, from, to, onDelete, onUpdate }): Use[] => {
    const action = event === 'DELETE' ? onDelete : onUpdate;
    const referenced = to.length === 0 ? parent.primaryKey : to;
    const isChanged =
      event === 'DELETE' || referenced.some(name => columns?.includes(name.toLowerCase()) ?? true);
    if (!/CASCADE|SET/.test(action) || !isChanged) return [];
    if (action === 'SET DEFAULT' && isDeclaredTable(child))
      throw refusal(`SET DEFAULT acts on '${child.name}'`, 'give its foreign key the action RESTRICT');
    const caused = action === 'CASCADE' ? event : 'UPDATE';
    const isGuarded = (): boolean =>
      to.length > 0 && cascadeGuards(child, caused).every(guard => storedTriggers(child).includes(guard));
    if (declaredTriggers(child).some(trigger => trigger.event === caused) && !isGuarded())
      throw refusal(`a cascade fires a trigger of '${child.name}'`, remedies.again);
    if (caused === 'UPDATE' && stampsOnActions(child))
      throw refusal(
        `a foreign key's action sets the ON UPDATE columns of '${child.name}'`,
        remedies.retranslate(child.name),
      );
    return [
      { table: child.name, event: caused, columns: from.map(name => name.toLowerCase()), by: 'action' },
    ];
  });
}

/** Returns the uses that this one causes. */
function checkUse(shape: TableShape, use: Use, isUtc: boolean, shapeOf: ShapeLookup): readonly Use[] {
  if (shape.view) return checkView(shape, use, isUtc, shapeOf);
  if (use.event === 'SELECT') return [];
  const fired = declaredTriggers(shape).flatMap(trigger =>
    trigger.event === use.event && use.by !== 'action' ? checkTrigger(shape, trigger, shapeOf) : [],
  );
  return use.event === 'INSERT' ? fired : [...fired, ...checkActions(shape, use, shapeOf)];
}

/** The uses that have passed, each with the tables that decided it. A write with literals is not cached. */
const passed = new WeakMap<
  TableShape,
  Map<
    string,
    { readonly tables: ReadonlyMap<string, TableShape | null | undefined>; readonly uses: readonly Use[] }
  >
>();
const passedMax = 64;

function checkOnce(shape: TableShape, use: Use, isUtc: boolean, shapeOf: ShapeLookup): readonly Use[] {
  if (use.event === 'SELECT' && !shape.view) return [];
  const key = `${isUtc} ${JSON.stringify(use)}`;
  const byKey = passed.get(shape) ?? new Map<string, never>();
  const known = byKey.get(key);
  if (known !== undefined && [...known.tables].every(([name, table]) => shapeOf(name) === table))
    return known.uses;
  const tables = new Map<string, TableShape | null | undefined>();
  const uses = checkUse(shape, use, isUtc, name => tables.set(name, shapeOf(name)).get(name));
  passed.set(shape, new Map([...byKey].slice(-passedMax)).set(key, { tables, uses }));
  return uses;
}

/** Call once the statement is translated. Throws OBS_SQL_DIFFERENCE_REFUSED, TableNeeded. */
export function checkDefinitions(
  { uses, timeZone }: { readonly uses: readonly TableUse[]; readonly timeZone?: string | undefined },
  shapeOf: ShapeLookup,
): void {
  if (uses.length === 0) return;
  const pending: Use[] = [...uses];
  const [effects, needed] = [new Map<string, readonly Use[]>(), new Set<string>()];
  for (const use of pending) {
    const key = JSON.stringify(use);
    if (effects.has(key)) continue;
    effects.set(key, []);
    try {
      const shape = knownShape(use.table, shapeOf);
      const caused = shape === null ? [] : checkOnce(shape, use, timeZone === undefined, shapeOf);
      effects.set(key, caused);
      pending.push(...caused);
    } catch (error) {
      if (isObError(error, 'OBS_SQL_DIFFERENCE_REFUSED'))
        throw refusal(
          `${String(error.details['what'])} (see '${use.table}')`,
          String(error.details['remedy']),
        );
      if (!(error instanceof TableNeeded)) throw error;
      // A statement may ask for tables only a few times, so the requests are combined.
      for (const name of error.tables) needed.add(name);
    }
  }
  knownShapes([...needed], shapeOf);
  if (pending.some(({ isLate }) => isLate)) refuseLateReads(uses, effects);
  for (const use of pending)
    if (use.rule === 'IGNORE' || use.rule === 'REPLACE') refuseInheritedRule(use, effects, shapeOf);
}

/** SQLite applies the IGNORE or REPLACE of a write to those of its triggers, in place of their own rule. */
function refuseInheritedRule(outer: Use, effects: Effects, shapeOf: ShapeLookup): void {
  for (const { table, event, columns, rule = outer.rule } of reachedFrom([outer], effects)) {
    const shape = rule === outer.rule || event === 'DELETE' ? null : knownShape(table, shapeOf);
    // A plain INSERT of whole rows is taken to generate its ids.
    const id = rule === 'ABORT' ? shape?.columns.find(each => each.autoIncrement)?.name : undefined;
    const isWritten = (name: string): boolean =>
      name === '' || (columns?.includes(name) ?? name !== id?.toLowerCase());
    if (shape !== null && uniqueColumns(shape).some(isWritten))
      throw refusal(
        `${outer.rule} also applies to a trigger's write to '${shape.name}'`,
        'use ON DUPLICATE KEY UPDATE in the statement or in the trigger',
      );
  }
}

/** These uses and all that they cause, except through those in `skipped`. */
function reachedFrom(uses: readonly Use[], effects: Effects, skipped: readonly Use[] = []): Use[] {
  const reached = new Set(uses);
  for (const use of reached)
    for (const caused of effects.get(JSON.stringify(use)) ?? [])
      if (!skipped.includes(caused)) reached.add(caused);
  return [...reached];
}

/**
 * Refuses a SET NEW.column that reads a table which the statement changes. The AFTER trigger of the same
 * write may change it, since that runs later, as in MySQL.
 */
function refuseLateReads(uses: readonly Use[], effects: Effects): void {
  // The statement's own late reads are those of CREATE TRIGGER.
  for (const write of [undefined, ...reachedFrom(uses, effects).filter(({ event }) => event !== 'SELECT')]) {
    const caused = write === undefined ? uses : (effects.get(JSON.stringify(write)) ?? []);
    const lateReads = caused.filter(({ isLate }) => isLate);
    if (lateReads.length === 0) continue;
    const skipped = caused.filter(({ isAfterRow }) => isAfterRow);
    const writes = reachedFrom(uses, effects, skipped).filter(({ event }) => event !== 'SELECT');
    const read = reachedFrom(lateReads, effects).find(each =>
      writes.some(({ table }) => sameName(table, each.table)),
    );
    if (read !== undefined)
      throw refusal(
        `SET NEW in a trigger reads '${read.table}' only after the write has changed it`,
        'compute the value in the statement instead of the trigger',
      );
  }
}
