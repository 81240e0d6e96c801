/** Errors of the command line, local test sites and benchmarks. */
import type { CatalogueRow } from '../error-kind.ts';

export const cliErrors = {
  OBS_CLI_DEV_FILE: {
    message: 'the server has stopped, because {path} was not adopted: {why}',
    hint: 'Correct the file, or leave it out with --exclude.',
  },
  OBS_CLI_USAGE: { kind: 'invalid', message: '{what}', hint: 'Run the command with --help.' },
  OBS_CLI_NO_PASSWORD: {
    message: 'no password was given for {user}',
    hint: "Use --password-file FILE or set OBSTANDBY_PASSWORD. If the user has no password, set OBSTANDBY_PASSWORD=''.",
  },
  OBS_CLI_UNCONFIRMED: {
    message: '{why}; it was not dropped',
    hint: 'This may be the only copy of its data. To drop it anyway, add --yes.',
  },
  OBS_CLI_ERASE_UNCONFIRMED: {
    message: "the erasure of tenant '{tenant}' was not confirmed; nothing was deleted",
    hint: 'An erasure cannot be undone. Review it with --plan, then add --yes.',
  },
  OBS_CLI_NO_SERVER: {
    message: 'no server was specified',
    hint: 'For a local server, use --config FILE or --data DIR, or set OBSTANDBY_CONFIG or OBSTANDBY_DATA_DIRECTORY. For a remote server, use --server URL with --token-file FILE, or set OBSTANDBY_TOKEN.',
  },
  OBS_CLI_SERVICE: {
    message: 'cannot set up the service {unit}: {why}',
    hint: 'To continue, {next}, and repeat the command.',
  },
  OBS_CLI_NOT_RUNNING: {
    kind: 'unavailable',
    message: 'no server is running on data directory {path}',
    hint: 'Start it with obstandby server --config FILE. If it is still starting, run obstandby status --wait 30s.',
  },
  OBS_CLI_ROLE_CHANGE_STOPPED: {
    kind: 'unknown',
    message: 'the role change of tenant {tenant} stopped at step {step}: {why}',
    hint: 'Run obstandby resume {tenant} to finish it, on both sites if both are involved. {undo}{advice}',
  },
  OBS_SITE_ENDED: {
    kind: 'unavailable',
    retry: ['slowly'],
    message: 'the server of site {site} exited with code {code}',
    hint: 'See {log} for the cause.',
  },
  OBS_SITE_NO_PORT: {
    kind: 'unavailable',
    retry: ['slowly'],
    message: 'no free port was found between {first} and {last}',
    hint: 'Stop some of the servers that listen in this port range.',
  },
  OBS_BENCH_PART_UNAVAILABLE: {
    message: "the part '{part}' cannot run, because {why}",
    hint: 'Install what is missing, or leave that part out of --only.',
  },
  OBS_BENCH_PEER_MISSING: {
    message: 'the benchmark needs {peer}',
    hint: 'Install it (Debian: apt-get install {packages}) and run the benchmark again.',
  },
  OBS_BENCH_TOOL_FAILED: {
    message: '{tool} failed: {what}',
    hint: 'Run the tool manually against the same server for details.',
  },
  OBS_CLI_LOGIN_TIMEOUT: {
    kind: 'unavailable',
    message: 'the SQL port at {address} did not {what} within {seconds} s',
    hint: 'No statement was sent. Check the address, and run obstandby status to see which servers are down or overloaded.',
  },
  OBS_CLI_SQL: {
    message: 'error {number}: {why}',
    hint: 'Correct the statement or the login, and try again.',
  },
} as const satisfies Record<string, CatalogueRow>;
