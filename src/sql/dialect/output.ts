/** The rewriter's output buffer. It records where each operand starts, so that an operator can rewrite its left operand. */
import type { Fragment, Piece } from './print/fragment.ts';

/** operators that bind tighter than a product */
const tight = new Set(['||', '->', '->>']);
const products = new Set(['*', '%', '/', '* 1.0 /']);

export class Output {
  pieces: Piece[] = [];
  /** where the operand that ended last begins; -1 when the last piece was no operand */
  operandFrom = -1;
  /** where the product (`a * b / c`) begins that the last operand belongs to */
  #productFrom = -1;
  /** the next operand belongs to that product too */
  #inProduct = false;
  /** of each CASE without its END: where it begins, and its product */
  readonly #cases: { readonly from: number; readonly productFrom: number }[] = [];
  /** of each DIV without its right operand: how many CASEs were open */
  readonly #divisions: number[] = [];
  /** of each BINARY without its operand: how many CASEs were open */
  readonly #binaries: number[] = [];
  /** where the division that ended last ends */
  #dividedTo = -1;

  push(spaced: boolean, fragment: Fragment): void {
    if (spaced && this.pieces.length > 0) this.pieces.push(' ');
    for (const piece of fragment) this.pieces.push(piece);
  }

  pushOperand(spaced: boolean, fragment: Fragment): void {
    const from = this.pieces.length;
    this.push(spaced, fragment);
    this.#endOperand(from);
  }

  pushOperator(spaced: boolean, text: string): void {
    if (tight.has(text) && this.#dividedTo === this.pieces.length) {
      this.pieces.pop();
      this.#divisions.push(this.#cases.length);
    }
    this.push(spaced, [text]);
    // a sign may stand between an operator and its operand
    this.#inProduct = products.has(text) || tight.has(text) || (this.#inProduct && text !== ',');
    this.operandFrom = -1;
  }

  /** DIV: SQLite's `/` leaves no remainder of whole numbers only. */
  pushDivision(nextSpaced: boolean): void {
    if (this.operandFrom >= 0) {
      const at = this.pieces[this.#productFrom] === ' ' ? this.#productFrom + 1 : this.#productFrom;
      this.pieces.splice(at, 0, 'CAST((');
      this.#divisions.push(this.#cases.length);
    }
    this.push(true, [nextSpaced ? '/' : '/ ']);
    this.#inProduct = true;
    this.operandFrom = -1;
  }

  /** BINARY, which stands before its operand; SQLite's COLLATE stands behind. */
  compareNextAsBytes(): void {
    this.#binaries.push(this.#cases.length);
  }

  openCase(spaced: boolean, text: string): void {
    const from = this.pieces.length;
    this.push(spaced, [text]);
    this.#cases.push({ from, productFrom: this.#inProduct ? this.#productFrom : from });
    this.#inProduct = false;
    this.operandFrom = -1;
  }

  /** END, or a name that is spelled so. */
  closeCase(spaced: boolean, text: string): void {
    const opened = this.#cases.pop();
    if (opened === undefined) return this.pushOperand(spaced, [text]);
    this.push(spaced, [text]);
    this.#productFrom = opened.productFrom;
    this.#inProduct = true;
    this.#endOperand(opened.from);
  }

  takeOperand(): Fragment {
    const operand = this.pieces.splice(this.operandFrom);
    if (operand[0] === ' ') operand.shift();
    this.operandFrom = -1;
    return operand;
  }

  #endOperand(from: number): void {
    if (this.#binaries.at(-1) === this.#cases.length) {
      this.#binaries.pop();
      this.pieces.push(' COLLATE BINARY');
    }
    this.operandFrom = from;
    if (!this.#inProduct) this.#productFrom = from;
    this.#inProduct = false;
    if (this.#divisions.at(-1) !== this.#cases.length) return;
    this.#divisions.pop();
    this.pieces.push(') AS INTEGER)');
    this.operandFrom = this.#productFrom;
    this.#dividedTo = this.pieces.length;
  }
}
