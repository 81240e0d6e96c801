/**
 * The logging port. Records are structured, with the context first. Log one line per change of role,
 * membership or epoch, and nothing per log entry. Never log secrets, or the values in clients' SQL.
 */
import { pino } from 'pino';
import { lastMoment, standardError } from './standard-error.ts';

export interface Logger {
  debug(context: object, message: string): void;
  info(context: object, message: string): void;
  warn(context: object, message: string): void;
  error(context: object, message: string): void;
  child(context: object): Logger;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent';

export interface ProcessLogger extends Logger {
  /** Sets the level of this logger and all its children. */
  setLevel(level: LogLevel): void;
  /** An error after which the process ends: it returns when the line is read, or its reader took too long. */
  lastWords(context: object, message: string): void;
}

/** JSON lines on standard error, which nobody waits for. */
export function nodeLogger(level: LogLevel): ProcessLogger {
  const root = pino({ level: 'debug', base: null, timestamp: pino.stdTimeFunctions.isoTime }, standardError);
  standardError.tellLost = lost =>
    root.warn({ lost }, 'log lines were dropped because standard error was not being read');
  // One level for the whole family: pino's own children keep the level they were born with.
  let least = severity[level];
  const writer =
    (lines: pino.Logger, lineLevel: Exclude<LogLevel, 'silent'>): Logger['info'] =>
    (context, message) => {
      if (severity[lineLevel] >= least) lines[lineLevel](context, message);
    };
  const around = (lines: pino.Logger): Logger => ({
    debug: writer(lines, 'debug'),
    info: writer(lines, 'info'),
    warn: writer(lines, 'warn'),
    error: writer(lines, 'error'),
    child: context => around(lines.child(context)),
  });
  const logger = around(root);
  return {
    ...logger,
    lastWords(context, message) {
      const until = lastMoment();
      // They need room too.
      standardError.writeOut(until);
      logger.error(context, message);
      standardError.writeOut(until);
    },
    setLevel: next => {
      least = severity[next];
    },
  };
}

const severity: Readonly<Record<LogLevel, number>> = { debug: 1, info: 2, warn: 3, error: 4, silent: 5 };

export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLogger,
};
