/** Seeded properties of the lexer and the rewriter. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { lex } from '../../../../src/sql/dialect/lex/lexer.ts';
import { DialectSession } from '../../../support/dialect-session.ts';

const runs = { seed: 20_240_131, numRuns: 300 };
const session = new DialectSession();

test('the tokens of any text are in order, inside it, and never overlap', async () => {
  const unit = fc.constantFrom(...'\'"`\\/*!-#@?;.() \n0xeb_é'.split(''));
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 40 }), text => {
      const bounds = lex(text, session.context).tokens.flatMap(({ start, end }) => [start, end]);
      expect([0, ...bounds, text.length]).toEqual([0, ...bounds, text.length].toSorted((a, b) => a - b));
    }),
    runs,
  );
});

test('comments and spaces between tokens change no token', async () => {
  const token = fc.constantFrom('a', '`b;`', "'-- x'", '"/*"', '1.5', '?', '<=', '(', '@v', "x'00'");
  const gap = fc.constantFrom(' ', '\n', " /* ' */ ", ' -- ;\n', ' # "\n');
  const read = (text: string) => lex(text, session.context).tokens.map(({ kind, text }) => [kind, text]);
  await fc.assert(
    fc.property(fc.array(fc.tuple(token, gap)), parts => {
      expect(read(parts.flat().join(''))).toEqual(read(parts.map(([text]) => text).join(' ')));
    }),
    runs,
  );
});

interface Expression {
  readonly text: string;
  readonly parameters: readonly string[];
  readonly value: string;
}

const word = fc.string({ unit: fc.constantFrom('a', 'b', '?', 'é'), maxLength: 4 });

/** Calls whose rewrites repeat or reorder their arguments, with the value that each must have. */
const calls: readonly (readonly [string, (a: string, b: string) => string])[] = [
  ['CONCAT(#, #)', (a, b) => a + b],
  ['IF(CHAR_LENGTH(#) > 1, #, "")', (a, b) => (a.length > 1 ? b : '')],
  ['LPAD(#, CHAR_LENGTH(#), "-")', (a, b) => a.slice(0, b.length).padStart(b.length, '-')],
  ['REPEAT(#, CHAR_LENGTH(#))', (a, b) => a.repeat(b.length)],
  ['RIGHT(#, CHAR_LENGTH(#))', (a, b) => a.slice(Math.max(0, a.length - b.length))],
];

const { expression } = fc.letrec<{ expression: Expression }>(self => ({
  expression: fc.oneof(
    { maxDepth: 3 },
    word.map(value => ({ text: '?', parameters: [value], value })),
    word.map(value => ({ text: `'${value}'`, parameters: [], value })),
    fc
      .tuple(fc.constantFrom(...calls), self('expression'), self('expression'))
      .map(([[form, apply], a, b]) => ({
        text: form.replace('#', a.text).replace('#', b.text),
        parameters: [...a.parameters, ...b.parameters],
        value: apply(a.value, b.value),
      })),
  ),
}));

test('nested rewrites keep every parameter in its place', async () => {
  await fc.assert(
    fc.property(expression, async ({ text, parameters, value }) => {
      expect((await session.run(`SELECT ${text} AS v`, parameters)).rows).toEqual([[value]]);
    }),
    runs,
  );
});
