/** Ordinary work through the MySQL port, the libSQL port and the command line, each beside its peer. */
import { ObError } from '../../../base/errors.ts';
import { type Bench, type BenchContext, type Figures, mustBeZero } from '../bench.ts';
import { isOnPath } from '../tools.ts';
import { commandWork, measureCommands } from './commands.ts';
import { figuresOf, type Outcome, tableOf } from './comparison.ts';
import { largeSize, smallSize } from './data.ts';
import { measurePorts } from './ports.ts';
import { type SqlWork, sqlWork } from './sql-work.ts';

const programs = ['mysqld', 'mysqldump', 'mysql', 'sqlite3'];

/** Development dependencies, which an installed package lacks. */
const packages = ['@libsql/client', 'drizzle-orm'];

function isResolvable(name: string): boolean {
  try {
    import.meta.resolve(name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND') return false;
    throw error;
  }
}

const absenceOf = (name: string): string =>
  programs.includes(name)
    ? `${name} is not on the PATH`
    : `${name} is missing (to get it, run 'npm ci' in a checkout of obstandby, and run the benchmark there)`;

/** Leaves out the work that lacks a program or a package, or throws if `--only` names it. */
function runnableWork(
  context: BenchContext,
  selected: readonly SqlWork[],
  installed: Set<string>,
): SqlWork[] {
  return selected.filter(({ name, needs = [] }) => {
    const missing = needs.find(need => !installed.has(need));
    if (missing === undefined) return true;
    const why = absenceOf(missing);
    if (context.only !== undefined) throw new ObError('OBS_BENCH_PART_UNAVAILABLE', { part: name, why });
    context.note(`${name} is skipped, because ${why}`);
    return false;
  });
}

function resultsOf(context: BenchContext, outcomes: readonly Outcome[]): string {
  const title = context.small
    ? 'Times for one operation. With --small, they only show that the work runs, not how fast it is:'
    : 'Times for one operation, as median (range):';
  const legend =
    'The peer does the same work without obstandby: MySQL, a minimal libSQL server, or the sqlite3 shell.';
  return ['', title, '', tableOf(outcomes), '', legend, ''].join('\n');
}

const parts = [...sqlWork, ...commandWork].map(({ name }) => name);

async function run(context: BenchContext): Promise<Figures> {
  const installed = new Set([...programs.filter(isOnPath), ...packages.filter(isResolvable)]);
  const isSelected = ({ name }: { readonly name: string }): boolean => context.only?.includes(name) ?? true;
  const work = runnableWork(context, sqlWork.filter(isSelected), installed);
  const commands = commandWork.filter(isSelected);
  const noteIfMissing = (name: string, consequence: string): void => {
    if (!installed.has(name)) context.note(`${absenceOf(name)}, so ${consequence}`);
  };
  if (work.length > 0) noteIfMissing('mysqld', 'the MySQL port is not compared with MySQL');
  if (work.some(({ isMysqlOnly }) => isMysqlOnly !== true))
    noteIfMissing('@libsql/client', 'the libSQL port is skipped');
  if (commands.length > 0) noteIfMissing('sqlite3', 'no command is compared with the sqlite3 shell');
  const sizes = context.small ? [smallSize] : [smallSize, largeSize];
  const outcomes: Outcome[] = [];
  if (work.length > 0) {
    const [hasMysql, hasLibsqlClient] = [installed.has('mysqld'), installed.has('@libsql/client')];
    outcomes.push(...(await measurePorts(context, { work, sizes, hasMysql, hasLibsqlClient })));
  }
  for (const size of commands.length > 0 ? sizes : [])
    outcomes.push(...(await measureCommands(context, commands, size, installed.has('sqlite3'))));
  outcomes.sort((one, other) => parts.indexOf(one.work) - parts.indexOf(other.work));
  context.note(resultsOf(context, outcomes));
  return figuresOf(outcomes);
}

const gates = { wrongResults: mustBeZero };

export const interfacesBench: Bench = {
  name: 'interfaces',
  description: 'ordinary work through both ports and the command line, beside MySQL and plain SQLite',
  goals: { missedTargets: { atMost: 0 }, ...gates },
  smallGoals: gates,
  parts,
  run,
};
