/** The settings that a running proxy can change, both as configuration keys and as fleet parameters. */
import { z } from 'zod';

const whole = (min: number, max: number, byDefault: number, description: string) =>
  z.int().min(min).max(max).default(byDefault).describe(description);
const name = z.string().min(1).max(300);

export const holdMsMax = 600_000;

export const proxyParametersSchema = z.object({
  drainMs: whole(
    0,
    600_000,
    10_000,
    'How long a stopping or restarting proxy lets open transactions finish.',
  ),
  connectionsMax: whole(1, 1_000_000, 10_000, 'Maximum number of client connections per worker.'),
  holdMs: whole(
    0,
    holdMsMax,
    10_000,
    'How long a statement or a login waits for a leader. Unless this is below the default, it waits longer while the tenant wakes or recovers from a restart, until an automatic failover would have begun, and while a failover or a switchover runs.',
  ),
  holdMax: whole(
    0,
    1_000_000,
    5_000,
    'Maximum number of waiting statements and logins, per tenant and worker.',
  ),
  probeIntervalMs: whole(10, 60_000, 500, 'Interval between probes of a server.'),
  probeTimeoutMs: whole(
    10,
    600_000,
    1_000,
    'A server that does not answer a probe for this long is blocklisted.',
  ),
  slowMs: whole(1, 3_600_000, 500, 'Request analysis lists the statements that take at least this long.'),
  splitReads: z
    .boolean()
    .default(false)
    .describe("Send plain autocommit SELECTs to replicas too. They see the session's own writes."),
  readLagMsMax: whole(0, 86_400_000, 5_000, 'Replicas that lag by more than this serve no reads.'),
  readZones: z
    .array(name)
    .default([])
    .describe('Preferred zones for reads, best first, each as zone or cluster/zone.'),
  readWeights: z
    .record(name, z.number().min(0))
    .default({})
    .describe('Share of reads by host:port, cluster/zone or zone. The default is 1; 0 means none.'),
});

export type ProxyParameters = Readonly<z.output<typeof proxyParametersSchema>>;
export type ProxyParameterName = keyof ProxyParameters;

export const proxyParameterNames = proxyParametersSchema.keyof().options;
export const proxyParameterDefaults: ProxyParameters = proxyParametersSchema.parse({});
