/**
 * Prints the conditions of WHERE, ON and HAVING. In strict mode, a write must not choose a row because of a
 * text that is no number, a division by zero or an overflow: `DELETE … WHERE name = 0` would remove nearly
 * every row. As in MySQL, it fails for any such row that it examines, which depends on the plan. If the
 * session accepts differences, it fails only if the row matches.
 */
import { describeCollation } from '../../../base/collations.ts';
import { contains, isCall, type Value } from '../bind/typed-tree.ts';
import { server } from '../operations/operation.ts';
import { asTruth } from './conversions.ts';
import { type Fragment, infix, quoteText, rank, sql } from './fragment.ts';
import type { Printer } from './printer.ts';
import { repeatedParametersMax } from '../../limits.ts';

/** LIKE and MATCH can use their indexes only where they are conditions by themselves. */
function printTerms(printer: Printer, condition: Value, omits?: (term: Value) => boolean): Fragment {
  if (isCall(condition, 'and')) {
    const [left, right] = condition.args;
    return infix(printTerms(printer, left, omits), 'AND', printTerms(printer, right, omits), rank.and);
  }
  if (omits?.(condition) === true) return ['1'];
  const { checkable } = printer;
  const term = asTruth(printer, condition.kind === 'call' ? { ...condition, isCondition: true } : condition);
  if (printer.isStrictWrite && printer.checkable > checkable && isOfLiterals(condition))
    printer.binder.statement.differs(
      'a condition on literals alone fails over an invalid value only if the write finds a row',
      'compare literals of one type, or leave the condition out',
    );
  return parameterChecks(printer, condition).reduce(
    (all, check) => infix(all, 'AND', sql`typeof(${check}) NOT NULL`, rank.and),
    term,
  );
}

/** MySQL converts a parameter for a text column before it reads a row. SQLite runs these terms then. */
function parameterChecks(printer: Printer, term: Value): Fragment[] {
  const args = isCall(term, '=', '<>', '<', '<=', '>', '>=', '<=>', 'between', 'like') ? term.args : [];
  const collation = args.find(({ kind }) => kind === 'column')?.type.collation;
  if (collation === undefined || printer.isPortable) return [];
  const set = quoteText(describeCollation(collation.declared ?? '').characterSet);
  return args.flatMap(arg => {
    if (arg.kind !== 'parameter') return [];
    if (arg.type.holds === 'bytes') return [server('valid_text', printer.value(arg), printer.acceptance)];
    return collation.keepsSet === true
      ? [server('within_set', printer.value(arg), set, printer.acceptance)]
      : [];
  });
}

const isOfLiterals = (value: Value): boolean =>
  value.kind === 'call'
    ? value.args.length > 0 && value.args.every(isOfLiterals)
    : /^(number|string|bytes|null|true|false|word)$/.test(value.kind);

const isUnrepeatable = (term: Value): boolean =>
  contains(term, value => isCall(value, 'rand', 'random', 'uuid', 'sqlite match'));

export function printCondition(printer: Printer, condition: Value | null): Fragment | null {
  if (condition === null) return null;
  const print = (checksOperands: boolean, omits?: (term: Value) => boolean): Fragment =>
    printer.with({ isInCondition: true, checksOperands }, () => printTerms(printer, condition, omits));
  const { checkable } = printer;
  const plain = print(false);
  const needsCheck = printer.isStrictWrite && printer.checkable > checkable;
  const repeats = printer.binder.statement.parameterCount <= repeatedParametersMax;
  const checked = needsCheck
    ? sql`CASE WHEN ${print(true, repeats ? isUnrepeatable : undefined)} THEN 1 ELSE 0 END`
    : null;
  // A condition around this one need not check these operands again.
  printer.checkable = checkable;
  if (checked === null) return plain;
  // A trigger serves every session, whichever has translated it.
  const { statement, options } = printer.binder;
  const isStrict = statement.refusesDifferences || options.triggerTable !== undefined;
  const check = server(isStrict ? 'strict_condition' : 'checked_condition', checked);
  // The unchecked copy keeps the indexes in use.
  return repeats ? infix(check, 'AND', plain, rank.and) : check;
}
