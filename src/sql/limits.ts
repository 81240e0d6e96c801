/** Fixed limits on the queues, buffers, loops and messages in `sql`. */

// --- MySQL front-end ---
/** One client packet, reassembled from its 16 MB parts (the default of MySQL's max_allowed_packet). */
export const statementBytesMaxDefault = 67_108_864;
/** Rows and encoded bytes of one result set. A larger result is an error and is never truncated. */
export const resultRowsMaxDefault = 1_000_000;
export const resultBytesMaxDefault = 268_435_456;
/** Bytes of `preparedBytesMax` charged per parameter, for its stored type and position. */
export const preparedParameterBytes = 16;
/** Locks of GET_LOCK that one session may hold, and the length of a name. */
export const namedLocksMax = 1_024;
export const lockNameLengthMax = 64;
/** The longest wait for a lock: below the longest delay that a timer takes. */
export const lockWaitSecondsMax = 2_000_000;
export const warningsMax = 1_024;
export const sessionVariablesMax = 1_024;
/** Total size of their names and values, at one byte per character. */
export const sessionVariableBytesMax = 16_777_216;
/** The overhead charged per REPLACE() match in a SET. The substrings are separate objects until joined. */
export const replacedPieceBytes = 64;
/** Character comparisons charged as one byte of that budget. A search can cost the product of the lengths. */
export const searchStepsPerByte = 64;
/** Characters in a user name. OceanBase allows 64, but some drivers send 96. */
export const userNameLengthMax = 96;
export const passwordLengthMax = 256;
/** The views that one statement may read, counting each use inside other views. */
export const viewsReadMax = 1_000;

/** Times that the dialect may request table metadata for one statement before the statement fails. */
export const tableRequestsMax = 20;
/** Times that a statement is translated again because its tables changed before it ran. */
export const translationRetriesMax = 10;
export const tableShapesMax = 4_096;
/** Savepoints that a transaction may have without taking the writer, and the length of each statement. */
export const pendingSavepointsMax = 64;
export const pendingSavepointTextMax = 1_024;
/** PBKDF2 rounds of SCRAM-SHA-256 verifiers (RFC 7677's minimum). */
export const scramIterations = 4_096;

// --- libSQL statements ---
/** SQLite's own limit. */
export const parametersMax = 32_766;
/** A token's session looks its token up again before a statement, if it last did so this long ago. */
export const tokenCheckMs = 1_000;
/** A large result lets other connections run after this much of its JSON. */
export const encodedBytesPerTurn = 262_144;
/** The large results that all sessions together may be building. */
export const encodingBytesMax = 268_435_456;
/** A large statement lets other connections run after this much of it was searched for parameters. */
export const scannedCharactersPerTurn = 65_536;

// --- sql dialect and views ---
/** Tokens in one MySQL statement. A bulk INSERT of 64 MiB has fewer, unless its values are short. */
export const dialectTokensMax = 8_388_608;
export const dialectNestingMax = 200;
/** SQLite's own limits. The height counts the levels of operators, as in `a OR b OR c`. */
export const expressionHeightMax = 1_000;
export const argumentsMax = 1_000;
export const resultColumnsMax = 2_000;
export const joinedTablesMax = 64;
export const compoundTermsMax = 500;
/** Nested parentheses in the SQLite dialect. It bounds the recursion of the readers of a token tree. */
export const sqliteNestingMax = 1_000;
/**
 * A text is refused unparsed at this many times a limit. SQLite does not count the terms of a compound that
 * ends with VALUES, and overflows a thread's stack at about seven times their limit.
 */
export const sizeMargin = 4;
/** The step limit for printing a statement. Some constructs repeat operands, so nesting multiplies steps. */
export const translationStepsMax = (tokens: number): number => 1_000_000 + 50 * tokens;
/** Characters of a translated statement: below the longest string of JavaScript. */
export const translatedTextMax = 268_435_456;
/** Characters that a SET clause may grow by when assigned columns are replaced by their expressions. */
export const assignedTextMax = 1_048_576;
export const dialectStatementsMax = 10_000;
/** The translation cache's entry limit and longest text. Longer statements are translated each time. */
export const dialectTemplatesMax = 2_048;
export const dialectTemplateTextMax = 8_192;
/** The translations that are cached of one text, for other kinds of parameters, settings or tables. */
export const templateVariantsMax = 4;
/** With more parameters, a condition is not printed twice, which could exceed `parametersMax`. */
export const repeatedParametersMax = 8_000;
/** A text column's index is searched for this many numbers at most. A longer list reads the whole table. */
export const searchedNumbersMax = 16;
/**
 * Texts at least this long are lexed and translated in a thread. A shorter one blocks the event loop for a
 * few milliseconds.
 */
export const largeTextMin = 16_384;
export const translationThreadsMax = 4;
export const translationsWaitingMax = 1_024;
export const translationIdleMs = 30_000;
/** The share of V8's heap limit that a translation thread may fill, and how often that is checked. */
export const translationHeapShare = 0.85;
export const translationHeapCheckMs = 50;
/** Added to the nice value of a translation thread, so that commits get a processor first. */
export const translationNiceness = 5;
/**
 * The size limit for the texts, parameters and results of a transaction that runs as one batch, and the share
 * of its lock wait spent on that attempt.
 */
export const wholeTransactionBytesMax = 262_144;
/** A piece of a libSQL batch ends after the statement whose result takes it beyond this size. */
export const pieceResultBytesMax = 262_144;
/** The writes of a piece that cross to the worker together. Translating them holds up other connections. */
export const chainStatementsMax = 128;
export const wholeTransactionWaitShare = 0.1;
/** A result takes at most this many times its size in the engine when it is encoded for a client. */
export const encodedResultFactor = 64;

/** A multi-statement query lets other connections run after this many statements. */
export const statementsPerTurn = 16;
export const viewQueriesWaitingMax = 256;
export const viewIdleMs = 60_000;
/** A closed database's users are cached if there are at most this many, so a login does not reopen it. */
export const rememberedUsersMax = 16;
/** The rows that a script returns for one tenant, as JSON. */
export const scriptResultBytesMax = 1_048_576;
/** The characters of a script that the main thread reads in one turn of the event loop. */
export const scriptPartLength = 65_536;
/** The foreign keys, or the triggers, of a tenant whose migration is checked. */
export const auditedObjectsMax = 100_000;

/** How long a secret of `operator-logins.ts` waits for its login, and how many may wait for one tenant. */
export const operatorLoginMs = 60_000;
export const operatorLoginsMax = 64;

/** The most values of an IN list that are looked up by range in a `_bin` column that is stored unpadded. */
export const paddedRangesMax = 500;

/** A shortcut repeats its operands, so their number in a statement and their literals are bounded. */
export const shortcutsMax = 8;
export const shortcutLiteralMax = 256;
/** A longer statement has none, since it may be near SQLite's limits on parameters and expression height. */
export const shortcutTokensMax = 1_500;
/** Characters of a text that is left to SQLite's LIKE, which then takes fewer steps than `likeStepsMax`. */
export const shortcutTextMax = 1_000_000;

/** The characters of a statement that the process list shows. */
export const shownStatementMax = 1_024;
/** A statement that takes this long is logged, up to these numbers of lines in a window. */
export const slowStatementMs = 1_000;
export const slowLogWindowMs = 60_000;
export const slowLinesMax = 60;
export const slowLinesPerTenantMax = 6;
/** A server keeps this many of those lines for the dashboard, for this long. */
export const keptSlowLinesMax = 1_000;
export const keptSlowLineMs = 3_600_000;
