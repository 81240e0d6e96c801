/** The operator's choice of whether adopted tenants enforce foreign keys. */
import { Option } from 'commander';
import { ask } from '../question.ts';

export type ForeignKeys = 'on' | 'off';

export const foreignKeysOption = (): Option =>
  new Option(
    '--foreign-keys <on|off>',
    'whether the application runs with foreign keys enforced; needed if a key cascades or sets a value',
  ).choices(['on', 'off']);

/** The choice for all files of one command. A terminal is asked at the first file that needs one. */
export class ForeignKeyChoice {
  #choice: Promise<ForeignKeys | undefined> | undefined;

  constructor(given: ForeignKeys | undefined) {
    if (given !== undefined) this.#choice = Promise.resolve(given);
  }

  /** Undefined if nobody has chosen. */
  async forFile(source: string, hasActingKeys: boolean): Promise<ForeignKeys | undefined> {
    if (hasActingKeys) this.#choice ??= askAbout(source);
    return await this.#choice;
  }
}

async function askAbout(source: string): Promise<ForeignKeys | undefined> {
  const answer = await ask([
    `${source} has foreign keys that delete or change rows when they are enforced.`,
    'Does the application run with foreign keys on or off? SQLite by itself has them off. Type on or off: ',
  ]);
  return (['on', 'off'] as const).find(choice => choice === answer.toLowerCase());
}
