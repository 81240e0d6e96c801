/** Ordinary work through the MySQL port, the libSQL port and the command line, each beside its peer. */
import { type Bench, type BenchContext, type Figures, mustBeZero } from '../bench.ts';
import { isOnPath } from '../tools.ts';
import { commandWork, measureCommands } from './commands.ts';
import { figuresOf, type Outcome, tableOf } from './contest.ts';
import { largeSize, smallSize } from './data.ts';
import { measurePorts } from './ports.ts';
import { sqlWork } from './sql-work.ts';

/** What the benchmark does without each optional program. */
const programs = {
  mysqld: 'the MySQL port has no peer',
  mysqldump: 'dump and load are skipped',
  mysql: 'load is skipped',
  sqlite3: 'the commands have no peer',
};

/** The same for development dependencies, which an installed package lacks. */
const packages = { '@libsql/client': 'the libSQL port and orm are skipped', 'drizzle-orm': 'orm is skipped' };

function isResolvable(name: string): boolean {
  try {
    import.meta.resolve(name);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND') return false;
    throw error;
  }
}

function findInstalled(context: BenchContext): Set<string> {
  const installed = new Set([
    ...Object.keys(programs).filter(isOnPath),
    ...Object.keys(packages).filter(isResolvable),
  ]);
  for (const [name, consequence] of Object.entries(programs))
    if (!installed.has(name)) context.note(`${name} is not on the PATH, so ${consequence}`);
  for (const [name, consequence] of Object.entries(packages))
    if (!installed.has(name)) context.note(`${name} is missing, so ${consequence}. A checkout has it.`);
  return installed;
}

const parts = [...sqlWork, ...commandWork].map(({ name }) => name);

async function run(context: BenchContext): Promise<Figures> {
  const installed = findInstalled(context);
  const isSelected = ({ name }: { readonly name: string }): boolean => context.only?.includes(name) ?? true;
  const work = sqlWork
    .filter(isSelected)
    .filter(({ needs = [] }) => needs.every(name => installed.has(name)));
  const commands = commandWork.filter(isSelected);
  const sizes = context.small ? [smallSize] : [smallSize, largeSize];
  const outcomes: Outcome[] = [];
  if (work.length > 0) {
    const [hasMysql, hasLibsqlClient] = [installed.has('mysqld'), installed.has('@libsql/client')];
    outcomes.push(...(await measurePorts(context, { work, sizes, hasMysql, hasLibsqlClient })));
  }
  for (const size of commands.length > 0 ? sizes : [])
    outcomes.push(...(await measureCommands(context, commands, size, installed.has('sqlite3'))));
  outcomes.sort((one, other) => parts.indexOf(one.work) - parts.indexOf(other.work));
  context.note(`\nTimes for one operation, as median (range):\n\n${tableOf(outcomes)}\n`);
  const skipped = (context.only ?? []).filter(name => !outcomes.some(outcome => outcome.work === name));
  return { selectedButSkipped: skipped.length, ...figuresOf(outcomes) };
}

const gates = { wrongResults: mustBeZero, selectedButSkipped: mustBeZero };

export const interfacesBench: Bench = {
  name: 'interfaces',
  description: 'ordinary work through both ports and the command line, beside MySQL and plain SQLite',
  goals: { missedTargets: { atMost: 0 }, ...gates },
  smallGoals: gates,
  parts,
  run,
};
