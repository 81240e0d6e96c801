/** Lets a command that is written for one tenant run on a pattern or on all tenants. */
import { isObError } from '../../base/errors.ts';
import { forEachTenant, type SelectionOptions, selectionOf } from './batch.ts';
import type { Exit } from '../cli-command.ts';
import type { CommandContext } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import type { Output } from '../output.ts';
import { flatLines } from '../text/printable.ts';

interface EachOptions {
  /** Selects the lines of the command's text for a tenant's row. By default the row has all of them. */
  readonly lines?: RegExp;
  /** The errors that mean that there was nothing to do, so that a repeated command succeeds. */
  readonly skips?: readonly string[];
  /** Whether the command's JSON says that there was nothing to do. */
  readonly isSkipped?: (result: unknown) => boolean;
}

/** For many tenants, what `body` prints becomes the tenant's row, and its JSON the row's `result`. */
export const onEachTenant =
  <Options>(
    body: (context: CommandContext, name: string, options: Options, isOneOfMany: boolean) => Exit,
    { lines = /./, skips = [], isSkipped }: EachOptions = {},
  ) =>
  (context: CommandContext, given: string | undefined, options: Options & SelectionOptions): Exit => {
    const selection = selectionOf(given, options);
    if (selection.kind === 'one') return body(context, selection.name, options, false);
    let isSound = true;
    // A check that finds damage throws nothing, but the whole result must not say ok.
    const result: Output['result'] = (value, text) =>
      context.output.result(isSound ? value : { ...(value as object), ok: false }, text);
    return forEachTenant(
      { ...context, output: { ...context.output, result } },
      selection,
      async ({ name }) => {
        const row: { result?: unknown; detail: string } = { detail: '' };
        const output: Output = {
          ...context.output,
          progress: () => {},
          result(value, text) {
            const kept = flatLines(text).filter(line => lines.test(line));
            row.result = value;
            row.detail = kept.map(line => line.replace(`${name}: `, '').trim()).join('; ');
          },
        };
        try {
          const code = (await body({ ...context, output }, name, options, true)) ?? exitCodes.done;
          isSound &&= code === exitCodes.done;
          if (isSkipped?.(row.result)) return { ...row, state: 'skipped' };
          return { ...row, state: code === exitCodes.done ? 'done' : 'incomplete' };
        } catch (error) {
          if (!isObError(error) || !skips.includes(error.code)) throw error;
          return { state: 'skipped', detail: error.message };
        }
      },
    );
  };
