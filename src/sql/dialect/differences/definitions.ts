/**
 * Applies `ob_refuse_differences` to the views, triggers and tables that a statement reaches. They may be
 * older than the setting, so their MySQL text is translated again with it, and the translation is discarded.
 */
import { isObError } from '../../../base/errors.ts';
import { declarationOf, partsOf } from '../../../base/stored-schema.ts';
import type { TableShape } from '../../plan.ts';
import {
  knownShape,
  knownShapes,
  portableLookup,
  type ShapeLookup,
  TableNeeded,
} from '../bind/shape-lookup.ts';
import { translateQuery } from '../data-statements.ts';
import { viewSource } from '../bind/view-queries.ts';
import { defaultMode, mysqlName } from '../lex/portable-text.ts';
import { StatementText } from '../lex/statement-text.ts';
import { warnOfApproximations } from '../schema/schema-warnings.ts';
import { bodyText, storedBody } from '../schema/trigger-body.ts';
import { cascadeGuards } from '../schema/triggers.ts';
import { declaredTable } from '../session/show-create.ts';
import { prefixDifference, refusal, remedies, type TableUse } from './refusal.ts';
import { printed } from '../bind/typed-tree.ts';
import { typedColumns } from '../print/column-values.ts';
import { checkRounding } from './values.ts';

function checkedText(text: string): StatementText {
  const statement = new StatementText(text, { ...defaultMode, refusesDifferences: true });
  warnOfApproximations(statement);
  return statement;
}

const withoutSource = (kind: string): Error =>
  refusal(`a ${kind} without its MySQL text follows SQLite's rules`, remedies.again);

const acceptedTables = new WeakSet<TableShape>();

/** Checks the primary key, and the expressions of checks, generated columns and keys. */
function checkTable(shape: TableShape, shapeOf: ShapeLookup): void {
  if (acceptedTables.has(shape)) return;
  const primary = partsOf(shape.sql).parts.find(({ words }) => words[0] === 'PRIMARY');
  if (partsOf(primary?.text ?? '').parts.some(({ declaration }) => declaration.prefix !== undefined))
    throw refusal(...prefixDifference);
  const table = checkedText(declaredTable(shape, false));
  const generated = [...typedColumns(shape).values()].filter(({ column }) => column.generated);
  for (let at = 0; at < table.tokens.length; at++) {
    if (table.symbol(at) !== '(') continue;
    const end = table.partner(at);
    if (!/^(check|as|[(,])$/.test(table.word(at - 1) || table.symbol(at - 1))) continue;
    const query = checkedText(`SELECT ${table.source(at, end + 1)} FROM ${mysqlName(shape.name)}`);
    const { body } = translateQuery(query, { shapeOf: portableLookup(shapeOf) }, [
      0,
      query.tokens.length,
    ]).query;
    const column = table.word(at - 1) === 'as' ? generated.shift() : undefined;
    if (column?.type.kind === 'integer')
      for (const { type } of body.outputs.list) checkRounding(printed([], type), true);
    at = end;
  }
  acceptedTables.add(shape);
}

/** The bodies of the triggers that the event fires. The server's own triggers have a `$` in their names. */
const triggersOf = ({ attached }: TableShape, event: TableUse['event']): string[] =>
  attached.flatMap(({ kind, name, sql }) => {
    if (kind !== 'trigger') return [];
    const { trigger } = declarationOf(sql);
    if (trigger === undefined && !name.includes('$')) throw withoutSource('trigger');
    return trigger?.event === event ? [trigger.body] : [];
  });

const storesAll = ({ attached }: TableShape, texts: readonly string[]): boolean =>
  texts.every(text => attached.some(({ sql }) => sql.includes(text)));

function checkCascades(parent: TableShape, event: TableUse['event'], shapeOf: ShapeLookup): TableUse[] {
  knownShapes(parent.referencedBy, shapeOf);
  const children = [parent, ...parent.referencedBy.flatMap(name => knownShape(name, shapeOf) ?? [])];
  return children.flatMap(child =>
    child.foreignKeys.flatMap(({ table, to, onDelete, onUpdate }) => {
      const action = event === 'DELETE' ? onDelete : onUpdate;
      if (table.toLowerCase() !== parent.name.toLowerCase() || !/CASCADE|SET/.test(action)) return [];
      const caused = action === 'CASCADE' ? event : 'UPDATE';
      if (
        triggersOf(child, caused).length > 0 &&
        !(to.length > 0 && storesAll(child, cascadeGuards(child, caused)))
      )
        throw refusal(`a cascade fires a trigger of '${child.name}'`, remedies.again);
      return [{ table: child.name, event: caused }];
    }),
  );
}

/** Returns the uses that this one causes. */
function checkUse(shape: TableShape, event: TableUse['event'], shapeOf: ShapeLookup): readonly TableUse[] {
  if (shape.view && viewSource(shape) === undefined) throw withoutSource('view');
  if (shape.view) return [];
  const readsExpressions =
    shape.columns.some(({ generated }) => generated) ||
    shape.keys.some(({ columns }) => columns.some(({ name }) => name === null));
  if (readsExpressions || event === 'INSERT' || event === 'UPDATE') checkTable(shape, shapeOf);
  if (event === 'SELECT') return [];
  const fired = triggersOf(shape, event).flatMap(body => {
    const statement = checkedText(bodyText(body));
    const { steps } = storedBody(statement, shapeOf, shape.name);
    if (
      !storesAll(
        shape,
        steps.flatMap(({ conditions, sql }) => [...conditions, sql]),
      )
    )
      throw refusal('a trigger was translated by an earlier release, or for other tables', remedies.again);
    return statement.uses;
  });
  return event === 'INSERT' ? fired : [...fired, ...checkCascades(shape, event, shapeOf)];
}

/** Call once the statement is translated. Throws OBS_SQL_DIFFERENCE_REFUSED, TableNeeded. */
export function checkDefinitions({ uses }: Pick<StatementText, 'uses'>, shapeOf: ShapeLookup): void {
  if (uses.length === 0) return;
  const [pending, seen, needed] = [[...uses], new Set<string>(), new Set<string>()];
  for (const { table, event } of pending) {
    if (seen.has(event + table)) continue;
    seen.add(event + table);
    try {
      const shape = knownShape(table, shapeOf);
      if (shape !== null) pending.push(...checkUse(shape, event, shapeOf));
    } catch (error) {
      if (isObError(error, 'OBS_SQL_DIFFERENCE_REFUSED'))
        throw refusal(`${String(error.details['what'])} (see '${table}')`, String(error.details['remedy']));
      if (!(error instanceof TableNeeded)) throw error;
      // A statement may ask for tables only a few times, so the requests are combined.
      for (const name of error.tables) needed.add(name);
    }
  }
  knownShapes([...needed], shapeOf);
}
