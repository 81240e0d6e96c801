/** Infers the scale of expressions on integers and decimals by MySQL's rules. `arithmetic.ts` computes them. */
import { dialectNestingMax } from '../limits.ts';
import type { ColumnScope } from './column-scope.ts';
import { expressionEnd } from './select-items.ts';
import { compounds, isColumn, type Origin } from './name-origins.ts';
import { readOperand } from './operands.ts';
import { selectListEnds } from './rewrite-words.ts';
import type { StatementText } from './lex/statement-text.ts';

export interface ExactNumber {
  readonly scale: number;
  /** floating-point arithmetic produced it, so it may be off in its last bits */
  readonly computed: boolean;
  /** it contains a division, whose digits beyond the scale count in further arithmetic */
  readonly divided: boolean;
  /** a parameter takes part, so the scale may be larger */
  readonly open?: boolean;
  readonly unsigned?: boolean;
}

const scaleMax = 30;
/** MySQL's div_precision_increment */
const divisionDigits = 4;

const ofScale = (scale: number): ExactNumber => ({ scale, computed: false, divided: false });
const whole = ofScale(0);

const settled = (number: ExactNumber | null): ExactNumber | null => number && { ...number, computed: false };

function widest(numbers: readonly (ExactNumber | null)[]): ExactNumber | null {
  let result = whole;
  for (const number of numbers) {
    if (number === null) return null;
    result = {
      scale: Math.max(result.scale, number.scale),
      computed: result.computed || number.computed,
      divided: result.divided || number.divided,
      open: result.open === true || number.open === true,
    };
  }
  return result;
}

function combined(left: ExactNumber, operator: string, right: ExactNumber): ExactNumber {
  const divided = left.divided || right.divided || operator === '/';
  const scale =
    operator === '*'
      ? left.scale + right.scale
      : operator === '/'
        ? left.scale + divisionDigits
        : Math.max(left.scale, right.scale);
  const open = left.open === true || right.open === true;
  const unsigned = left.unsigned === true || (right.unsigned === true && operator !== '%');
  return { scale: Math.min(scale, scaleMax), computed: true, divided, open, unsigned };
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const wholeCalls = words(
  'count length char_length datediff timestampdiff year month day floor ceil ceiling sign',
);
/** Functions that return one of their arguments. */
const choosingCalls = words(
  'min max abs coalesce ifnull nullif greatest least any_value first_value last_value',
);
const caseWords = words('case when then else end');
const asWord = words('as');

export class ExactNumbers {
  readonly #scope: ColumnScope;
  /** cached by token range, because each enclosing expression asks again */
  readonly #known = new Map<string, ExactNumber | null>();
  #depth = 0;

  constructor(scope: ColumnScope) {
    this.#scope = scope;
  }

  /** Null unless the tokens [from, to) are one expression that is known to be an integer or a DECIMAL. */
  of(from: number, to: number): ExactNumber | null {
    const key = `${from} ${to}`;
    const known = this.#known.get(key);
    if (known !== undefined || this.#depth >= dialectNestingMax) return known ?? null;
    this.#known.set(key, null);
    this.#depth++;
    const number = this.#arithmetic(from, to);
    this.#depth--;
    this.#known.set(key, number);
    return number;
  }

  #arithmetic(from: number, to: number): ExactNumber | null {
    const { statement } = this.#scope;
    let sum: ExactNumber | null = null;
    let product: ExactNumber | null = null;
    let operator = '+';
    for (let at = from; at < to; ) {
      const start = at;
      while (statement.symbol(at) === '-' || statement.symbol(at) === '+') at++;
      const end = this.#valueEnd(at, to);
      const found = end > to || end <= at ? null : this.#value(at, end);
      if (found === null) return null;
      const value = at > start ? { ...found, unsigned: false } : found;
      product = product === null ? value : combined(product, operator, value);
      operator = end === to ? '+' : statement.word(end) === 'mod' ? '%' : statement.symbol(end);
      if (operator === '+' || operator === '-') {
        sum = sum === null ? product : combined(sum, operator, product);
        product = null;
      } else if (!/^[*/%]$/.test(operator)) return null;
      at = end + 1;
    }
    return product === null ? sum : null;
  }

  #valueEnd(at: number, to: number): number {
    const { statement } = this.#scope;
    if (statement.symbol(at) === '(' || statement.word(at) === 'case') return statement.partner(at) + 1;
    let end = at + 1;
    while (end < to && statement.symbol(end) === '.') end += 2;
    if (end < to && statement.symbol(end) === '(') end = statement.partner(end) + 1;
    if (end >= to || statement.word(end) !== 'over') return end;
    return statement.symbol(end + 1) === '(' ? statement.partner(end + 1) + 1 : end + 2;
  }

  #value(from: number, to: number): ExactNumber | null {
    const { statement } = this.#scope;
    const token = statement.tokens[from];
    if (token?.kind === 'number')
      return /e/i.test(token.text)
        ? null
        : ofScale(Math.min(token.text.split('.')[1]?.length ?? 0, scaleMax));
    if (token?.lower === 'null') return whole;
    if (token?.kind === 'parameter') return { ...whole, open: true };
    if (token?.lower === 'case') return this.#case(from, to);
    if (statement.symbol(from) === '(') {
      if (statement.word(from + 1) !== 'select') return this.of(from + 1, to - 1);
      if (statement.find(from + 2, to - 1, compounds) < to - 1) return null;
      const end = statement.find(from + 2, to - 1, selectListEnds);
      return settled(this.of(from + 2, expressionEnd(statement, from + 2, end)));
    }
    if (from + 1 < to && statement.symbol(from + 1) === '(')
      return this.#call(statement.word(from), from + 2, statement.partner(from + 1));
    const [first = null, ...others] = this.#scope.origins(from, to).map(origin => this.#ofOrigin(origin));
    return others.length === 0 ? first : widest([first, ...others]);
  }

  #ofOrigin(origin: Origin): ExactNumber | null {
    if (!isColumn(origin)) return origin && settled(this.of(...origin));
    const { type, strict } = origin;
    if (!strict) return null;
    if (type.kind === 'integer') return { ...whole, unsigned: type.min === 0n };
    return type.kind === 'decimal' ? ofScale(type.scale) : null;
  }

  #case(from: number, to: number): ExactNumber | null {
    const { statement } = this.#scope;
    const results: (ExactNumber | null)[] = [];
    for (let at = statement.find(from + 1, to, caseWords); at < to - 1; ) {
      let end = statement.find(at + 1, to, caseWords);
      while (statement.word(end) === 'case' && statement.partner(end) > end)
        end = statement.find(statement.partner(end) + 1, to, caseWords);
      if (statement.word(at) !== 'when') results.push(this.of(at + 1, end));
      at = end;
    }
    return settled(widest(results));
  }

  #call(name: string, from: number, to: number): ExactNumber | null {
    const { statement } = this.#scope;
    if (wholeCalls.has(name)) return whole;
    const ranges = statement.list(statement.word(from) === 'distinct' ? from + 1 : from, to);
    const [first = [from, to], second] = ranges;
    if (choosingCalls.has(name) || name === 'if' || name === 'mod')
      return settled(widest(ranges.slice(name === 'if' ? 1 : 0).map(range => this.of(...range))));
    if (name === 'lag' || name === 'lead')
      return settled(widest(ranges.toSpliced(1, 1).map(range => this.of(...range))));
    if (name === 'cast') {
      const scale = castScale(statement.source(statement.find(from, to, asWord) + 1, to));
      return scale === null ? null : ofScale(scale);
    }
    if (!/^(sum|avg|round|truncate)$/.test(name)) return null;
    const value = isComparison(statement, ...first) ? whole : this.of(...first);
    if (value === null) return null;
    if (name === 'sum' || name === 'avg')
      return { ...combined(value, name === 'avg' ? '/' : '+', whole), unsigned: false };
    const digits = second === undefined ? '0' : statement.source(...second);
    if (!/^\d+$/.test(digits) || (value.open === true && value.scale === 0)) return null;
    return ofScale(Math.min(Number(digits), value.open === true ? scaleMax : value.scale));
  }
}

/** As in SUM(a > b). */
function isComparison(statement: StatementText, from: number, to: number): boolean {
  const end = readOperand(statement, from, to)?.end ?? to;
  return (
    end < to &&
    /^(=|<>|!=|<=?|>=?|is|in|like|between|not)$/.test(statement.symbol(end) || statement.word(end))
  );
}

export function castScale(type: string): number | null {
  const found = /^(?:decimal|dec)\s*(?:\(\s*\d+\s*(?:,\s*(\d+)\s*)?\))?$/i.exec(type);
  return found === null ? null : Math.min(Number(found[1] ?? 0), scaleMax);
}
