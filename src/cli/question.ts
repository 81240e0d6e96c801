/** Asks the operator a question on the terminal. */
import { createInterface } from 'node:readline/promises';
import { withoutLiveLine } from './live-line.ts';
import { type Lines, linesText } from './text/printable.ts';

/** Returns the answer without spaces around it. It is empty without a terminal, and after an interrupt. */
export async function ask(question: Lines): Promise<string> {
  if (!process.stdin.isTTY || !process.stderr.isTTY) return '';
  return withoutLiveLine(async () => {
    using terminal = createInterface({ input: process.stdin, output: process.stderr });
    const ended = new Promise<string>(resolve => {
      terminal.once('close', () => resolve(''));
    });
    return (await Promise.race([terminal.question(linesText(question)), ended])).trim();
  });
}
