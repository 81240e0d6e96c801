/**
 * Measures the pauses of busy clients behind a proxy, in one event after another, and then checks that no
 * acknowledged commit is missing. Each event begins once the layout has recovered from the previous one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../base/assert.ts';
import { interruptible } from '../../interruption.ts';
import { ActiveClients, type Session } from '../active-clients.ts';
import { type BenchContext, type Figures, median, secondsOf } from '../bench.ts';

/** The clients run this long before the first event, and before each event. */
const lengths = { small: { warmUpMs: 0, restMs: 500 }, usual: { warmUpMs: 5_000, restMs: 5_000 } };

export interface PauseEvent {
  /** Gives the sites the roles that the event needs. It is not measured. */
  prepare?(): Promise<unknown>;
  run(): Promise<unknown>;
  /** It begins by killing a primary whose standby is asynchronous, so the last commits may be lost. */
  readonly losesLastCommits?: true;
}

export interface Layout extends AsyncDisposable {
  readonly busy: readonly string[];
  readonly events: Readonly<Record<string, PauseEvent>>;
  /** Creates the tenants, each with an empty table `active`, and starts the proxy. */
  start(): Promise<void>;
  /** Starts what an event has ended, and waits until every tenant is protected again. */
  recover(): Promise<void>;
  open(name: string): Session;
}

interface Outcome {
  readonly name: string;
  readonly pauseSeconds: number;
  /** The duration of the fault or the command. */
  readonly seconds: number;
  readonly errors: number;
  /** The writes that failed since the previous event. */
  readonly errorsBefore: number;
  /** The event may lose the writes that were sent in this time. */
  readonly atRisk: readonly [from: number, to: number] | null;
}

type Context = Pick<BenchContext, 'note' | 'rounds' | 'small'>;

/** Starts the layout, and ends it. */
export async function measurePauses(
  context: Context,
  layout: Layout,
  events: readonly string[],
): Promise<Figures> {
  let clients: ActiveClients | undefined;
  const end = async (): Promise<void> => {
    await layout[Symbol.asyncDispose]();
    await clients?.stop();
  };
  const measure = async (): Promise<Figures> => {
    const setupSeconds = await secondsOf(() => layout.start());
    context.note(`Started ${layout.busy.length} busy tenants in ${setupSeconds.toFixed(0)} s`);
    clients = new ActiveClients(layout.busy, name => layout.open(name));
    await sleep(lengths[context.small ? 'small' : 'usual'].warmUpMs);
    const outcomes: Outcome[] = [];
    for (let round = 0; round < context.rounds; round += 1)
      for (const name of events) outcomes.push(await measureEvent(context, layout, clients, name));
    await clients.stop();
    const errorsAfter = clients.takeErrors(text => context.note(text));
    const errorsBetweenEvents = outcomes.reduce((sum, { errorsBefore }) => sum + errorsBefore, errorsAfter);
    return {
      ...figuresOf(outcomes, await clients.lostCommits()),
      errorsBetweenEvents,
      commits: clients.commits,
    };
  };
  try {
    // Frozen processes and PostgreSQL's postmaster would outlive the signals that end the other children.
    return await interruptible(measure, end);
  } finally {
    await end();
  }
}

async function measureEvent(
  context: Context,
  layout: Layout,
  clients: ActiveClients,
  name: string,
): Promise<Outcome> {
  const note = (text: string): void => context.note(text);
  const event = must(layout.events[name], `the event ${name}`);
  const preparedFrom = performance.now();
  const earlier = await clients.pauseSeconds(async () => {
    await layout.recover();
    if (event.prepare === undefined) return;
    await event.prepare();
    await layout.recover();
  });
  const readyAt = performance.now();
  const waited = ((readyAt - preparedFrom) / 1_000).toFixed(0);
  note(`Ready after ${waited} s, with a longest pause of ${earlier.toFixed(2)} s meanwhile`);
  await clients.pauseSeconds(() => sleep(lengths[context.small ? 'small' : 'usual'].restMs));
  const errorsBefore = clients.takeErrors(note);
  const startedAt = performance.now();
  let seconds = 0;
  const pauseSeconds = await clients.pauseSeconds(async () => {
    seconds = await secondsOf(() => event.run());
  });
  note(`${name}: a longest pause of ${pauseSeconds.toFixed(2)} s; the event took ${seconds.toFixed(2)} s`);
  const atRisk = event.losesLastCommits === true ? ([readyAt, startedAt] as const) : null;
  return { name, pauseSeconds, seconds, errors: clients.takeErrors(note), errorsBefore, atRisk };
}

export const camelCase = (name: string): string =>
  name.replaceAll(/-(\w)/g, (_, letter: string) => letter.toUpperCase());

/** `lost` has the time at which each missing commit was sent. */
function figuresOf(outcomes: readonly Outcome[], lost: readonly number[]): Figures {
  const figures: Figures = {};
  let excused = 0;
  for (const [name, rounds] of Map.groupBy(outcomes, each => camelCase(each.name))) {
    const pauses = rounds.map(({ pauseSeconds }) => pauseSeconds);
    figures[`${name}PauseSeconds`] = median(pauses);
    figures[`${name}PauseSecondsMin`] = Math.min(...pauses);
    figures[`${name}PauseSecondsMax`] = Math.max(...pauses);
    figures[`${name}Seconds`] = median(rounds.map(({ seconds }) => seconds));
    figures[`${name}Errors`] = rounds.reduce((sum, { errors }) => sum + errors, 0);
    const spans = rounds.flatMap(({ atRisk }) => (atRisk === null ? [] : [atRisk]));
    if (spans.length === 0) continue;
    const { length } = lost.filter(sentAt => spans.some(([from, to]) => from <= sentAt && sentAt <= to));
    figures[`${name}LastCommitsLost`] = length;
    excused += length;
  }
  return { ...figures, lostCommits: lost.length - excused };
}
