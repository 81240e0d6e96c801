/**
 * Generates a whole program from a seed. In the grammar, `¶` separates steps, and `NEW«…»` makes the columns of
 * `t` those of `NEW`, or without a word, of the table that is being defined. A step that begins with `--` is
 * for the runner, and one that ends with such a comment has parameters, or is that of another client.
 */
import { expand, type Grammar } from '../differential/grammar.ts';
import { statementGrammar } from '../differential/statements.ts';
import { SimRandom } from '../sim/random.ts';
import { actionRules } from './actions.ts';
import { callRules } from './calls.ts';
import { families, typeRules } from './column-types.ts';
import { definitionRules, relations, tables } from './definitions.ts';

const actionCount = 30;

const namesBeyondAscii: Readonly<Record<string, string>> = {
  t: 'töpfe',
  u: '`grüne äpfel`',
  ci: '`größe`',
  dt: 'créé',
  total: 'summé',
  ai: 'später',
};

const common = {
  ...statementGrammar.choices,
  ...typeRules,
  ...callRules,
  ...definitionRules,
  ...actionRules,
};

/** The texts that programs are made of. */
export const drawnForms: readonly string[] = [
  common,
  statementGrammar.leaves,
  statementGrammar.forms,
  ...families,
  ...relations,
]
  .flatMap(rules => Object.values(rules).flat())
  .concat(tables);

function grammarOf(random: SimRandom): Grammar {
  const choices = {
    ...common,
    ...random.pick(families),
    ...random.pick(relations),
    // MySQL compares no two binary collations, and a foreign key needs the type of its parent.
    bytewise: [random.pick(['utf8mb4_0900_bin', 'utf8mb4_bin'])],
    idType: [random.pick(['INT', 'BIGINT', 'MEDIUMINT'])],
    tagCollation: [random.pick(['utf8mb4_0900_ai_ci', 'utf8mb4_general_ci', 'utf8mb4_bin'])],
  };
  return { ...statementGrammar, choices };
}

const stepsIn = (text: string): string[] =>
  text
    .replaceAll(/(\w*)«(.*?)»/g, (_, row: string, inner: string) =>
      inner.replaceAll(/\bt\./g, row && `${row}.`),
    )
    .split('¶')
    .map(step => step.trim().replaceAll(/\s+/g, ' '))
    .filter(step => step !== '');

export function programOf(seed: number): string[] {
  const random = new SimRandom(seed);
  const grammar = grammarOf(random);
  const draw = (text: string): string[] => {
    // A change of one rule leaves the other steps as they were.
    const own = random.fork();
    return stepsIn(expand(grammar, own, text, own.between(0, 1)));
  };
  const times = (count: number, text: string): string[] => Array.from({ length: count }, () => text);
  const shuffled = tables.map(text => ({ text, at: random.next() })).toSorted((a, b) => a.at - b.at);
  const steps = [
    '{connect}',
    ...shuffled.map(({ text }) => text),
    ...times(4, '{fillT}'),
    ...times(3, '{fillU} ¶ {fillM}'),
    '{view}',
    ...times(actionCount, '{step}'),
    // This client sees every character of the tables.
    '-- connect with utf8mb4_bin, counting matched rows',
  ].flatMap(draw);
  if (random.chance(2, 3)) return steps;
  return steps.map(step => step.replaceAll(/\b(t|u|ci|dt|total|ai)\b/g, name => namesBeyondAscii[name]));
}
