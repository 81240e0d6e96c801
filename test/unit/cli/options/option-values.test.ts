import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, onTestFinished, test } from 'vitest';
import { passwordFrom } from '../../../../src/cli/command.ts';
import { applyValueRules } from '../../../../src/cli/options/option-values.ts';

function parsed(...words) {
  const command = new Command()
    .argument('[uri]')
    .option('--from <addresses>')
    .option('--location <uri>')
    .option('--binding <kind>', '', 'Optional')
    .option('--config <file>')
    .exitOverride()
    .configureOutput({ writeErr: () => {} });
  applyValueRules(command);
  command.parse(words, { from: 'user' });
  return { ...command.opts(), uri: command.processedArgs[0] };
}

test('a repeated address list is joined, and a target option is overridden', () => {
  const options = parsed(
    '--from',
    'a:1',
    '--from',
    'b:2',
    '--config',
    'x',
    '--config',
    'y',
    '--binding',
    'Mandatory',
  );
  expect(options).toMatchObject({ from: 'a:1,b:2', config: 'y', binding: 'Mandatory' });
});

test('another option may be repeated only with the same value', () => {
  expect(parsed('--location', '/a', '--location', 'file:///a').location).toBe('file:///a');
  expect(() => parsed('--location', '/a', '--location', '/b')).toThrow('--location was given twice');
});

test('a relative location is resolved', () => {
  expect(parsed('./archive').uri).toBe(`file://${encodeURI(process.cwd())}/archive`);
});

function password(text) {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-password-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'password'), text);
  return passwordFrom({ passwordFile: join(directory, 'password') });
}

test.each([
  ['\uFEFFwalnut\r\n', 'walnut'],
  ['\nwalnut\n\n', 'walnut'],
  [' wal nut \n', ' wal nut '],
  ['\n', ''],
])('password file %j holds %j', (text, expected) => expect(password(text)).toBe(expected));

test('a password file of several lines is refused', () => {
  expect(() => password('root\nwalnut\n')).toThrow('has several lines');
});
