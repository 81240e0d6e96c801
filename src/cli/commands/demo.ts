/** `obstandby demo` runs a failure scenario on this machine and accounts for every acknowledged commit. */
import { Option } from 'commander';
import type { ArbitratedShape } from '../../lab/arbitrated-cluster.ts';
import type { CliCommand } from '../cli-command.ts';
import type { ArchiveKind } from '../demo/archive.ts';
import { exitCodes } from '../exit-codes.ts';
import type { Output } from '../output.ts';

interface DemoCommandOptions {
  readonly archive?: ArchiveKind;
  readonly shape?: ArbitratedShape;
  readonly small?: boolean;
  readonly database?: string;
  readonly keep?: boolean;
}

async function playArbitration(shape: ArbitratedShape, output: Output): Promise<number> {
  const { runArbitrationDemo } = await import('../demo/arbitration.ts');
  const result = await runArbitrationDemo(shape, output);
  const { commits, lostCommits, followerKill, leaderKill, events } = result;
  const text = [
    ...events.map(
      ({ event, atMs, servers }) => `${String(atMs).padStart(7)} ms  ${event} ${servers.join(', ')}`,
    ),
    `${commits} acknowledged commits, ${lostCommits} lost`,
    `Write downtime: follower killed ${followerKill.gapMs} ms, leader killed ${leaderKill.gapMs} ms; replicas upgraded after ${followerKill.upgradeMs} and ${leaderKill.upgradeMs} ms`,
    result.ok ? 'VERDICT: PASSED' : 'VERDICT: FAILED',
  ];
  output.result(result, text);
  return result.ok ? exitCodes.done : exitCodes.failed;
}

export function addDemo(program: CliCommand): void {
  program
    .command('demo')
    .addOption(
      new Option(
        '--archive <kind>',
        'give the sites a shared archive, which is then the observer of the failover',
      ).choices(['file', 's3']),
    )
    .addOption(
      new Option(
        '--shape <shape>',
        'run one cluster with an arbiter and 2 or 4 full replicas instead; kill and restart half of them',
      ).choices(['2F1A', '4F1A']),
    )
    .addOption(
      new Option(
        '--database <file>',
        'use a copy of this SQLite database or dump instead of the sample',
      ).conflicts('shape'),
    )
    .option('--small', 'use one server per site instead of three')
    .option(
      '--keep',
      'leave all processes running under a small load, and print dashboard URLs and how to connect',
    )
    .option('--json', 'print the result as one line of JSON')
    .description(
      'Run two local sites under load through a leader failure, two switchovers and an automatic failover',
    )
    .addHelpText(
      'after',
      '\nExamples:\n  obstandby demo\n  obstandby demo --small\n  obstandby demo --shape 2F1A --json\n  obstandby demo --archive file --json\n  AWS_ENDPOINT_URL_S3=http://127.0.0.1:9000 AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=… obstandby demo --archive s3',
    )
    .run(async (output, options: DemoCommandOptions) => {
      if (options.shape !== undefined) return playArbitration(options.shape, output);
      const { runDemo } = await import('../demo/run.ts');
      const { clientText, errorsText } = await import('../demo/verdict.ts');
      const result = await runDemo(
        {
          archive: options.archive,
          small: options.small === true,
          keep: options.keep === true,
          database: options.database,
        },
        output,
      );
      const { commits, lostCommits, leaderKill, switchover, failover, lag, sitesEqual, proxyClient } = result;
      const text = [
        `${commits} acknowledged commits, ${lostCommits} unaccounted for, ${failover.certifiedLost} lost and listed in the loss certificate`,
        `Write downtime: leader killed ${leaderKill.gapMs} ms, switchover ${switchover.gapMs} ms, automatic failover ${failover.gapMs} ms; apply lag p50 ${lag.p50Ms} ms, p99 ${lag.p99Ms} ms`,
        `A client without retries, through the proxy: ${proxyClient.commits} commits; it ${proxyClient.connectionLost ? 'LOST' : 'kept'} its one connection`,
        `  leader killed:   ${clientText(proxyClient.leaderKill)}`,
        `  switchover:      ${clientText(proxyClient.switchover)}`,
        `  switchover back: ${clientText(proxyClient.switchoverBack)}`,
        `  failover:        ${clientText(proxyClient.failover)}`,
        `  between these:   ${errorsText(proxyClient.otherErrors)}`,
        '  Any error fails the demo.',
        `Sites identical: ${sitesEqual}; certificate exact: ${failover.certificateExact}`,
        result.ok ? 'VERDICT: PASSED' : 'VERDICT: FAILED',
      ];
      output.result(result, text);
      return result.ok ? exitCodes.done : exitCodes.failed;
    });
}
