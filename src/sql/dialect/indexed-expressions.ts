/**
 * Keeps the indexes of expressions in use. Such an index is defined with SQLite's own functions, and SQLite uses it only for the same
 * expression, so a statement must not call the server's version there.
 */
import { ObError } from '../../base/errors.ts';
import { type Fragment, textOf, trimmed } from './print/fragment.ts';
import type { Rewriter } from './rewriter.ts';

/** Without comments, quotes around names, qualifiers, spaces and letter case. */
const normalised = (sql: string): string =>
  sql.replaceAll(/('[^']*')|\/\*[^]*?\*\/|(?:"[^"]*"|\b[a-z_]\w*)\.|["`\s]/gi, '$1').toLowerCase();

export class IndexedExpressions {
  readonly #rewriter: Rewriter;
  #indexes: readonly string[] | undefined;
  readonly #isIndexedByFunction = new Map<string, boolean>();

  constructor(rewriter: Rewriter) {
    this.#rewriter = rewriter;
  }

  /** The tokens [from, to) as an index has them; null if none does. */
  expression(from: number, to: number): Fragment | null {
    this.#indexes ??= (this.#rewriter.scope?.expressionIndexes() ?? []).map(normalised);
    const portable = this.#indexes.length === 0 ? null : this.#portable(from, to);
    const text = portable === null ? null : normalised(textOf(portable));
    return text !== null && this.#indexes.some(index => index.includes(text)) ? portable : null;
  }

  /** If one call of a function is indexed, all are SQLite's: both sides of `LOWER(a) = LOWER(?)` must agree. */
  call(at: number): Fragment | null {
    const { statement } = this.#rewriter;
    const name = statement.word(at);
    const endOf = (call: number): number => statement.partner(call + 1) + 1;
    const isIndexed =
      this.#isIndexedByFunction.get(name) ??
      statement.tokens.some(
        ({ lower }, other) =>
          lower === name &&
          statement.symbol(other + 1) === '(' &&
          this.expression(other, endOf(other)) !== null,
      );
    this.#isIndexedByFunction.set(name, isIndexed);
    return isIndexed ? this.#portable(at, endOf(at)) : null;
  }

  #portable(from: number, to: number): Fragment | null {
    try {
      return trimmed(this.#rewriter.portably(() => this.#rewriter.range(from, to)));
    } catch (error) {
      if (error instanceof ObError) return null; // No index contains an expression that SQLite cannot express.
      throw error;
    }
  }
}
