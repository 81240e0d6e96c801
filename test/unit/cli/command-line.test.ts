/** The command line before it talks to any server. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { CliCommand } from '../../../src/cli/cli-command.ts';
import { loadCommand } from '../../../src/cli/command-table.ts';
import { addEveryCommand } from '../../../src/cli/every-command.ts';

const program = fileURLToPath(new URL('../../../bin/obstandby.js', import.meta.url));

interface Answer {
  readonly exitCode: number;
  readonly output: string;
  readonly errors: string;
}

const run = (...parameters: string[]): Promise<Answer> =>
  new Promise(resolve => {
    execFile(process.execPath, [program, ...parameters], (error, output, errors) =>
      resolve({ exitCode: error === null ? 0 : Number(error.code), output, errors }),
    );
  });

describe('with --json a command that is wrong is answered by one JSON line', () => {
  test.each([
    { parameters: ['tenant', 'create', '--json'], what: "missing required argument 'name'" },
    { parameters: ['nonsense', '--json'], what: "unknown command 'nonsense'" },
    { parameters: ['status', '--sideways', '--json'], what: "unknown option '--sideways'" },
    { parameters: ['tenant', '--json'], what: '' },
  ])('$parameters', async ({ parameters, what }) => {
    const { exitCode, output, errors } = await run(...parameters);
    expect({ exitCode, errors }).toEqual({ exitCode: 2, errors: '' });
    expect(JSON.parse(output)).toMatchObject({
      ok: false,
      error: { code: 'OBS_CLI_USAGE', message: expect.stringContaining(what) },
    });
  });
});

test('the help groups the commands by task, with the first steps first', async () => {
  const { output } = await run('--help');
  expect(output).toMatch(/^First steps:\n  init .*\n(   .*\n)*  server .*\n(   .*\n)*  adopt /m);
  const [, other = ''] = /^Other:\n((?: .*\n)+)/m.exec(output) ?? [];
  expect(other.match(/(?<=^  )\w+/gm)).toEqual(['completion', 'help']);
  expect(output).not.toContain('Commands:');
  expect(output).toMatch(/obstandby tenant rewind .*\n.*obstandby tenant undrop /);
  expect(existsSync(/Runbooks: (.*)/.exec(output)[1])).toBe(true);
});

test.each([
  { name: 'obstandby', optional: 'group arbiter' },
  { name: 'cluster', optional: 'arbiter' },
  {
    name: 'proxy',
    optional: 'fleet add take-over delete parameters set refresh restart upgrade performance requests join',
  },
])('the help of $name lists the optional parts last and apart', ({ name, optional }) => {
  const whole = new CliCommand('obstandby');
  addEveryCommand(whole);
  const command = whole.commands.find(each => each.name() === name) ?? whole;
  const [, last] = /^Optional, for [\w ]+:$(.*)/ms.exec(command.helpInformation());
  expect(last.match(/(?<=^ {2})[a-z][a-z-]*/gm).join(' ')).toBe(optional);
});

test.each([
  { parameters: ['statsu'], typo: "command 'statsu'", meant: 'status', help: 'obstandby' },
  { parameters: ['token', 'lsit'], typo: "command 'lsit'", meant: 'list', help: 'obstandby token' },
  { parameters: ['statsu', '--help'], typo: "command 'statsu'", meant: 'status', help: 'obstandby' },
  { parameters: ['help', 'statsu'], typo: "command 'statsu'", meant: 'status', help: 'obstandby' },
  { parameters: ['token', 'lsit', '-h'], typo: "command 'lsit'", meant: 'list', help: 'obstandby token' },
])(
  'a typo gets a suggestion, and not the whole help: $parameters',
  async ({ parameters, typo, meant, help }) => {
    expect(await run(...parameters)).toEqual({
      exitCode: 2,
      output: '',
      errors: `error: unknown ${typo}\n(Did you mean ${meant}?)\nFor usage, run: ${help} --help\n`,
    });
  },
);

test('a command that is loaded alone has all its subcommands and options', async () => {
  const helpOf = command => [command.helpInformation(), ...command.commands.flatMap(helpOf)];
  const whole = new CliCommand('obstandby');
  addEveryCommand(whole);
  for (const command of whole.commands.filter(each => each.name() !== 'completion')) {
    const alone = new CliCommand('obstandby');
    for (const add of await loadCommand(command.name())) add(alone);
    const found = alone.commands.filter(each => each.name() === command.name());
    expect(found.flatMap(helpOf)).toEqual(helpOf(command));
  }
});
