/**
 * Rules for option values that hold in every command. Commander keeps only the last of a repeated option,
 * which would silently drop an address or a location. The placeholder in an option's flags says what kind of
 * value it takes.
 */
import { resolve } from 'node:path';
import type { Command, Option } from 'commander';
import { locationUri } from '../../base/location.ts';

/** Wrapper scripts give these a default, which a later option overrides. */
const overridable: ReadonlySet<string> = new Set([
  'config',
  'data',
  'server',
  'token-file',
  'ca-file',
  'wait',
]);

export function applyValueRules(command: Command): void {
  for (const argument of command.registeredArguments)
    if (argument.name() === 'uri' && argument.parseArg === undefined) argument.argParser(locationValue);
  for (const option of command.options) {
    if (!option.required || option.variadic || option.parseArg !== undefined) continue;
    if (overridable.has(option.name())) continue;
    option.argParser((text: string, previous: unknown) => {
      const value = option.flags.includes('<uri>') ? locationValue(text) : text;
      const isRepeated = command.getOptionValueSource(option.attributeName()) === 'cli';
      return isRepeated ? combined(command, option, String(previous), value) : value;
    });
  }
}

function combined(command: Command, option: Option, previous: string, value: string): string {
  if (value === previous) return value;
  if (option.flags.includes('<addresses>')) return `${previous},${value}`;
  // The values are left out, because a location may contain keys.
  return command.error(`error: ${option.long} was given twice with different values; give it once`);
}

/** Resolves a relative path against the working directory. The server validates any other text. */
const locationValue = (text: string): string =>
  locationUri(/^\.\.?(\/|$)/.test(text) ? resolve(text) : text) ?? text;
