/** Refuses the operands for which a call would give another result than in MySQL. */
import { isUtf8 } from 'node:buffer';
import type { Cell } from '../../../base/cell.ts';
import { describeCollation } from '../../../base/collations.ts';
import { lacksCharacter } from '../../../base/repertoires.ts';
import type { Binder } from '../bind/binder.ts';
import { resultValues, roundsItems } from '../bind/queries.ts';
import { isFromScaled, largestScale } from '../bind/scaled-floats.ts';
import { constantOf, isPlaceholder, type Value, wordOf } from '../bind/typed-tree.ts';
import { commonCollation, isExact, isNumeric, type SqlType } from '../bind/types.ts';
import { type Arguments, typesOf } from '../operations/operation.ts';
import { operationOf } from '../operations/table.ts';
import { call } from '../parse/expressions.ts';
import { divisionDigits } from '../print/decimals.ts';

const comparisons = /^([<=>]+|between|in|any row|all rows)$/;

/** MySQL rounds the quotients of a subquery if its plan stores them, which is not certain in these cases. */
function hasUncertainDigits(value: Value, isMembership: boolean): boolean {
  const body = value.kind === 'query' ? value.query.body : undefined;
  if (body?.kind !== 'select' || body.from === null || roundsItems(body) === isMembership) return false;
  return resultValues(body.items).some(item => item.value.type.unrounded === true);
}

const isRelevance = ({ type }: Value): boolean => type.isRelevance === true;

export function refuseInexactOperands({ statement }: Binder, name: string, args: readonly Value[]): void {
  const { declared = '', origin, keepsSet } = commonCollation(typesOf(args)) ?? {};
  const { characterSet } = describeCollation(declared);
  if (
    (origin !== 'column' || keepsSet === true) &&
    args.some(arg => arg.kind === 'string' && lacksCharacter(characterSet, arg.text))
  )
    statement.differs(
      `a literal keeps a character that ${characterSet} lacks`,
      'convert the column to utf8mb4',
    );
  const isInvalid = (arg: Value): boolean => arg.kind === 'bytes' && !isUtf8(arg.bytes);
  if (origin === 'column' && (name === 'like' || comparisons.test(name)) && args.some(isInvalid))
    statement.differs('a text column is compared with invalid UTF-8', 'CAST the column AS BINARY');
  if (!comparisons.test(name)) return;
  const isMembership = args[1]?.kind === 'word' && wordOf(args[1]) === (name === 'all rows' ? '<>' : '=');
  if (args.some(arg => hasUncertainDigits(arg, isMembership)))
    statement.differs(
      "the digits of this subquery's quotient or average depend on MySQL's plan",
      'ROUND both sides',
    );
  if (args.some(isRelevance) && !args.every(arg => isRelevance(arg) || constantOf(arg) === 0))
    statement.differs("MATCH has another relevance than MySQL's", 'compare it with 0, or sort by it');
}

const buildsDocument = /^(cast|json_(array|object|set|insert|replace|array_append|arrayagg|objectagg))$/;

/** The operations whose DOUBLE has the largest scale of their arguments. A division adds to it. */
const keepsScale = /^([-+*/%]|negate|unary \+|mod|abs|sum|avg)$/;
const readsNumber = /^([<>]=?|=|<>|between|in|format|is (not )?null|isnull|count|exists)$/;

/**
 * Returns the type of a call's result, and refuses one that would show other digits than MySQL's. MySQL keeps
 * more digits of a quotient in a document, and writes what it computes from a FLOAT(M,D) at a scale.
 */
export function checkingDigits(binder: Binder, name: string, args: readonly Value[], type: SqlType): SqlType {
  const isDocument = binder.options.isWrite === true && type.kind === 'json' && buildsDocument.test(name);
  if (isDocument && args.some(arg => arg.type.unrounded === true))
    binder.statement.differs(
      'a quotient or an average has fewer digits in a JSON document than in MySQL',
      'ROUND it to the digits that you want',
    );
  if (isNumeric(type) && !readsNumber.test(name) && type.isBoolean !== true && args.some(isRelevance))
    return { ...type, isRelevance: true };
  if (type.kind !== 'double') {
    const isNumber = readsNumber.test(name) || (name === 'cast' && isExact(type));
    if (!isNumber && args.some(isFromScaled)) refuseScaledResult(binder);
    return type;
  }
  const scale =
    keepsScale.test(name) && args.some(arg => arg.type.kind === 'double') ? largestScale(args) : Infinity;
  const added = name === '/' || name === 'avg' ? divisionDigits : 0;
  return scale === Infinity ? type : { ...type, comparedScale: scale + added };
}

export const refuseScaledResult = ({ statement }: Binder): void =>
  statement.differs(
    'a value that is computed from a FLOAT(M,D) or a DOUBLE(M,D) has other digits',
    'ROUND the value first, or declare the column as a DECIMAL',
  );

/** Whether MySQL holds the texts of this character set in other bytes than those of UTF-8. */
const isConverted = (characterSet: Cell | undefined): boolean =>
  typeof characterSet === 'string' && !/^(utf8\w*|binary|ascii)$/.test(characterSet);

/** The same value, which fails if it is used as bytes that are not those of its character set. */
export function withCheckedBytes({ options }: Binder, value: Value): Value {
  const { kind, collation, holds } = value.type;
  const isText =
    kind === 'text' || kind === 'enum' || kind === 'set' || (isPlaceholder(value) && holds !== 'bytes');
  if (
    !isText ||
    options.shapeOf === undefined ||
    (value.kind === 'string' && /^[\0-\x7f]*$/.test(value.text))
  )
    return value;
  const isOfClient = value.kind === 'string' || isPlaceholder(value);
  const ofClient = isOfClient ? options.setting?.('character_set_connection') : undefined;
  if (
    !isConverted(
      collation?.declared === undefined ? ofClient : describeCollation(collation.declared).characterSet,
    )
  )
    return value;
  const syntax = call('ascii only', { kind: 'null' });
  return {
    kind: 'call',
    operation: operationOf(syntax),
    args: [value] as readonly Value[] as Arguments<Value>,
    clauses: undefined,
    syntax,
    type: value.type,
  };
}

const readsBytes = /^(binary|(octet_|bit_)?length|md5|sha[12]?|crc32|hex|to_base64|ascii|ord)$/;

/** The arguments of a call, with a check of each text whose bytes decide the result. */
export function checkingBytes(binder: Binder, name: string, args: readonly Value[]): readonly Value[] {
  const usesBytes =
    readsBytes.test(name) ||
    args.some(arg => arg.type.kind === 'binary') ||
    (name === 'cast' && /binary|blob/.test(wordOf(args[1])));
  return usesBytes ? args.map(arg => withCheckedBytes(binder, arg)) : args;
}
