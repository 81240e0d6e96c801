/**
 * Generates the pages of docs/reference from the command tree, the configuration schemas and the error
 * catalogue.
 */
import type { Command } from 'commander';
import { catalogue } from '../../src/base/catalogue.ts';
import type { CatalogueRow, ErrorKind } from '../../src/base/error-kind.ts';
import { CliCommand } from '../../src/cli/cli-command.ts';
import { addEveryCommand } from '../../src/cli/every-command.ts';
import { exitCodes } from '../../src/cli/exit-codes.ts';
import { arbiterKeys } from '../../src/server/arbiter/config.ts';
import type { ConfigKey } from '../../src/server/config/keys.ts';
import { configKeys } from '../../src/server/config/schema.ts';
import { type Program, variableOf } from '../../src/server/config/variables.ts';
import { observerKeys } from '../../src/server/observer/config.ts';
import { proxyKeys } from '../../src/server/proxy/config.ts';

const page = (title: string, source: string, parts: readonly string[]): string =>
  `${[`# ${title}`, `Generated from \`${source}\` by \`npm run docs\`. Do not edit.`, ...parts].join('\n\n')}\n`;

const fenced = (language: string, text: string): string => `\`\`\`${language}\n${text.trim()}\n\`\`\``;

/** Keeps plain text from being read as Markdown or HTML. */
const plain = (text: string): string => text.replaceAll(/[\\|<*[$]/g, String.raw`\$&`).replaceAll('\n', ' ');

const table = (header: readonly string[], rows: readonly (readonly string[])[]): string =>
  [header, header.map(() => '---'), ...rows].map(cells => `| ${cells.join(' | ')} |`).join('\n');

const exitCodeMeanings: Record<keyof typeof exitCodes, string> = {
  done: 'Done.',
  failed: 'Failed; nothing changed.',
  usage: 'Wrong arguments or configuration.',
  refused: 'Refused by a safety check.',
  incomplete: 'Done but incomplete; the output says what remains.',
  unknown: 'Outcome unknown. Check the status; after a role change, run `obstandby resume`.',
};

/** Unlike `helpInformation`, this includes the examples. */
function helpOf(command: Command): string {
  let text = '';
  command.configureOutput({
    writeOut: part => (text += part),
    getOutHelpWidth: () => 110,
    getOutHasColors: () => false,
  });
  command.outputHelp();
  return text;
}

const commandSections = (parent: Command, path: readonly string[]): string[] =>
  parent.commands.flatMap(command => {
    const words = [...path, command.name()];
    const heading = `${path.length === 0 ? '##' : '###'} ${words.join(' ')}`;
    return [heading, fenced('text', helpOf(command)), ...commandSections(command, words)];
  });

export function cliReference(): string {
  const program = new CliCommand('obstandby');
  addEveryCommand(program);
  const names = Object.keys(exitCodes) as (keyof typeof exitCodes)[];
  return page('Command reference', 'src/cli', [
    table(
      ['Command', 'Purpose'],
      program.commands.map(each => [`[${each.name()}](#${each.name()})`, plain(each.description())]),
    ),
    '## Exit codes',
    table(
      ['Code', 'Meaning'],
      names.map(name => [String(exitCodes[name]), exitCodeMeanings[name]]),
    ),
    ...commandSections(program, []),
  ]);
}

const keyTable = (program: Program, keys: readonly ConfigKey[]): string =>
  table(
    ['Key', 'Variable', 'Values', 'Default', 'Reloadable', 'Description'],
    keys.map(key => [
      `\`${key.path}\``,
      `\`${variableOf(program, key.path)}\``,
      plain(key.type),
      key.byDefault === undefined ? 'required' : `\`${JSON.stringify(key.byDefault)}\``,
      key.reloadable ? 'yes' : 'no',
      plain(key.description),
    ]),
  );

const keySections = (program: Program, keys: readonly ConfigKey[]): string[] => [
  keyTable(
    program,
    keys.filter(key => !key.isSection && !key.path.includes('.')),
  ),
  ...keys
    .filter(key => key.isSection)
    .flatMap(section => [
      `### ${program === 'server' ? '' : `${program}: `}${section.path}`,
      plain(section.description),
      keyTable(
        program,
        keys.filter(key => key.path.startsWith(`${section.path}.`)),
      ),
    ]),
];

export const configurationReference = (): string =>
  page('Configuration reference', 'src/server', [
    'A server reads one YAML file and its environment; [Configuration](../operate/deployment.md#configuration) has the rules. `obstandby server --sample` prints\n' +
      'a complete file, and `--check` validates yours. A reloadable key takes effect when the file changes; any other key needs a restart.',
    '## Server',
    ...keySections('server', configKeys()),
    '## Arbiter',
    'An arbiter has its own file, which `obstandby arbiter --sample` prints.',
    ...keySections('arbiter', arbiterKeys()),
    '## Observer',
    'An observer has its own file, which `obstandby observer --sample` prints.',
    ...keySections('observer', observerKeys()),
    '## Proxy',
    '`obstandby proxy init` writes the required keys, and `obstandby proxy run --sample` prints all.',
    ...keySections('proxy', proxyKeys()),
  ]);

const kindMeanings: Record<ErrorKind, string> = {
  invalid: 'An argument, the configuration or the current state does not allow the request.',
  'not-leader': 'Another server leads. Send the request there.',
  unavailable: 'A temporary failure. Retry later.',
  unknown: 'The request may or may not have taken effect. Check before you retry.',
  fenced: 'A newer epoch exists. Do not retry.',
  diverged: 'Two histories have forked. An operator must decide.',
  corrupt: 'A checksum or format check failed.',
  disk: 'A write or flush failed. The process exits.',
  bug: 'An invariant was violated. The process exits.',
};

export function errorReference(): string {
  const rows = Object.entries<CatalogueRow>(catalogue).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const areas = Map.groupBy(rows, ([code]) => code.split('_', 2).join('_'));
  return page('Error reference', 'src/base/catalogue', [
    'Codes are stable; messages may be reworded. `{name}` stands for a detail of the error.',
    table(
      ['Kind', 'Meaning'],
      Object.entries(kindMeanings).map(([kind, meaning]) => [kind, meaning]),
    ),
    ...[...areas].flatMap(([area, errors]) => [
      `## ${area}`,
      table(
        ['Code', 'Kind', 'MySQL error', 'Message', 'What to do'],
        errors.map(([code, { kind, mysql, message, hint }]) => [
          `\`${code}\``,
          kind,
          mysql === undefined ? '' : `${mysql.number} (${mysql.sqlState})`,
          plain(message),
          plain(hint),
        ]),
      ),
    ]),
  ]);
}
