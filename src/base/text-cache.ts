/** Remembers what was derived from the latest short statement texts. */
import { ownCopy } from './own-copy.ts';

const textsMax = 256;
const textLengthMax = 8_192;

export class TextCache<Value> {
  readonly #values = new Map<string, Value>();
  readonly #isShort: (text: string) => boolean;

  constructor(isShort = (text: string): boolean => text.length <= textLengthMax) {
    this.#isShort = isShort;
  }

  /** `derive` gets a copy of a text that is kept, so that its value holds no larger text in memory. */
  of(text: string, derive: (text: string) => Value): Value {
    if (!this.#isShort(text)) return derive(text);
    const known = this.#values.get(text);
    if (known !== undefined) return known;
    const own = ownCopy(text);
    const value = derive(own);
    const [oldest = own] = this.#values.keys();
    if (this.#values.size >= textsMax) this.#values.delete(oldest);
    this.#values.set(own, value);
    return value;
  }
}
