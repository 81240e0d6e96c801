/** Describes a cluster event in words, for the command line and the dashboard. */
import { type ClusterEvent, ownTokenName } from '../api/cluster/event-types.ts';
import { batchParallelDefault } from '../api/tenant-batch.ts';
import { secondsText } from '../base/quantities.ts';

export interface EventText {
  /** The tenant's name, a count of tenants, or an empty string. */
  readonly subject: string;
  readonly what: string;
  /** The caller or the cause. It may be empty. */
  readonly note: string;
  /** The error code of a failed operation. */
  readonly error: string | null;
}

export function eventText({ module, event, tenant, address, detail }: ClusterEvent): EventText {
  const field = (key: string): string => String(detail[key] ?? '');
  const many =
    detail['tenants'] === 1 && 'changed' in detail ? field('changed') : `${field('tenants')} tenants`;
  const subject = 'tenants' in detail ? many : tenantText(tenant ?? '');
  const text = (what: string, note = ''): EventText => ({ subject, what, note, error: null });
  if (module === 'AUDIT' || event === 'COMMAND') {
    const [site, operation] =
      module === 'AUDIT' ? ['', event] : [`at ${field('site')}, `, field('operation')];
    const note = `${site}by ${callerText(field('via'), field('caller'))} from ${field('from')}`;
    const error = field('outcome') === 'OK' ? null : field('outcome');
    const sites = ['source', 'destination'].flatMap(key => (key in detail ? `${key}=${field(key)}` : []));
    return { ...text(commandText(operation, [field('arguments'), ...sites].join(' ')), note), error };
  }
  if (module === 'DRILL')
    return text(`Drill ${event.toLowerCase()}`, `first write after ${field('firstWriteMs')} ms`);
  if (module === 'RESTORE')
    return event === 'PASSED'
      ? text('Restore test passed', field('result'))
      : { ...text('Restore test'), error: field('code') };
  if (module === 'JOB')
    return { ...text(`Run ${field('runId')} of the ${field('kind')} job`), error: field('code') };
  const failover = autoFailoverText(event, field);
  if (failover !== null) return { ...text(...failover), subject: '' };
  const replica = `The replica on ${field('server') || field('replica')}`;
  const timed = (key: string, words: string): string =>
    key in detail ? `${words} ${secondsText(Number(detail[key]) / 1_000)}` : '';
  const how = `${field('trigger')} ${field('operation')}`.trim();
  const [outage, unprotected] = [
    timed('outageMs', 'outage of up to'),
    timed('unprotectedMs', 'unprotected for'),
  ];
  switch (event) {
    case 'ROLE_CHANGE':
      return text(
        `Role changed from ${field('from').toLowerCase()} to ${field('to').toLowerCase()}`,
        listed(how, `epoch ${field('epoch')}`, outage),
      );
    case 'COLD_PROMOTION':
      return text('Role changed from standby to primary while cold', listed(how, outage));
    case 'PROTECTION_MODE':
      return text(`Protection mode changed from ${field('from')} to ${field('to')}`, unprotected);
    case 'PROTECTION_DEGRADED':
      return text('Commits no longer wait for the standby', `site ${field('standby')}`);
    case 'PROTECTION_RESTORED':
      return text('Commits wait for the standby again', listed(`site ${field('standby')}`, unprotected));
    case 'FENCED':
      return text(`Fenced, because site ${field('by')} was promoted`, `epoch ${field('epoch')}`);
    case 'DIVERGED_DATA_SAVED':
      return text(`Diverged data saved on ${address}`, `${field('database')}, ${field('report')}`);
    case 'LEADER_CHANGE':
      return text(
        `Leader moved from ${field('previous')} to ${address}`,
        'first' in detail ? `${field('first')}, …` : '',
      );
    case 'DEGRADE':
      return text(`${replica} was degraded`, field('verdict') === 'dead' ? 'its server is down' : '');
    case 'UPGRADE':
      return text(`${replica} votes again`);
    case 'WORKER_LOST':
      return text(`A worker process on ${address} ended, because ${field('why')}`, field('statement'));
    case 'START':
      return text('Server started', `version ${field('version')}`);
    default:
      return text(`${module} ${event}`, JSON.stringify(detail));
  }
}

const listed = (...parts: string[]): string => parts.filter(part => part !== '').join(', ');

/** `reinstate` builds a tenant's new replicas under a name that no user can give. */
export const tenantText = (name: string): string =>
  name.startsWith('~reinstate-') ? 'a copy for reinstate' : name;

function callerText(via: string, name: string): string {
  if (via === 'sql') return `SQL user ${name}`;
  const token = name === ownTokenName ? "the server's own token" : `token ${name}`;
  return via === 'dashboard' ? `a dashboard session of ${token}` : token;
}

/** For these keys, `false` is the same as leaving them out. */
const offByDefault =
  'abandon|cancel|force|ifExists|ifNotExists|includeUncertain|observeOnly|once|planOnly|primaryDown|readOnly|reinstates|takeOver|verify';
const defaultOrHash = new RegExp(
  `(?<=^| )((${offByDefault})=false|(pin|commandId)=[\\da-f-]{24,}|parallel=${batchParallelDefault})(?= |$)`,
  'g',
);

/** A call as an operator would name it: without defaults and ids, which the JSON of the event keeps. */
function commandText(operation: string, given: string): string {
  const words = given.replaceAll(defaultOrHash, '').replaceAll(/ {2,}/g, ' ').trim();
  return `${operation} ${words}`
    .replace(/^site-role-change kind=(\w+) pattern=(\S+)/, (_, kind: string, pattern: string) =>
      pattern === '*' ? `${kind} --all` : `${kind} ${pattern}`,
    )
    .trim();
}

/** What happened and its evidence; null for other events. */
function autoFailoverText(event: string, field: (key: string) => string): [string, string] | null {
  const site = field('site');
  /** The parts whose fields are present and not 0. */
  const note = (parts: Record<string, (value: string) => string>): string =>
    Object.entries(parts)
      .flatMap(([key, part]) => (['', '0'].includes(field(key)) ? [] : part(field(key))))
      .join('; ');
  const time = (ms: string): string => secondsText(Number(ms) / 1_000);
  const silence = {
    silentMs: (ms: string) => `silent here for ${time(ms)}`,
    observerSilentMs: (ms: string) => `at the observer for ${time(ms)}`,
  };
  const evidence = note({
    ...silence,
    synchronous: count => `${count} to promote without loss`,
    bounded: count => `${count} to promote with a bounded loss`,
    unbounded: count => `${count} to promote without the last commits`,
    staying: count => `${count} not to promote`,
  });
  const outcome = note({ tenants: String, firstFailure: failure => `first failure: ${failure}` });
  const settings = `observer ${field('observer')}, threshold ${time(field('thresholdMs'))}, others: ${field('others')}`;
  switch (event) {
    case 'AUTO_FAILOVER_ENABLED': {
      const mode = ['observe-only', 'manual'].includes(field('mode')) ? ` in ${field('mode')} mode` : '';
      return [`Automatic failover with ${site} enabled${mode}`, settings];
    }
    case 'AUTO_FAILOVER_DISABLED':
      return [`Automatic failover with ${site} disabled`, ''];
    case 'AUTO_FAILOVER_DECIDED':
      return [`Automatic failover: this site takes over from ${site}`, evidence];
    case 'AUTO_FAILOVER_WOULD_FAIL_OVER':
      return [`Observe-only: this site would have taken over from ${site}`, evidence];
    case 'AUTO_FAILOVER_REFUSED':
      return [`No automatic failover from ${site}: ${field('why')}`, note(silence)];
    case 'AUTO_FAILOVER_PROMOTED':
      return [`Automatic promotion of the standbys of ${site}`, outcome];
    case 'AUTO_FAILOVER_HANDED_OVER':
      return [
        `${site} was stopped, and handed its primaries over to this site`,
        note({ switched: count => `${count} switched over`, failed: count => `${count} did not` }),
      ];
    case 'AUTO_FAILOVER_LEASE_REVOKED':
      return [`The lease of ${site} was revoked for a manual failover`, note(silence)];
    case 'AUTO_FAILOVER_READMITTED':
      return [`${site} may hold its lease again`, ''];
    case 'AUTO_FAILOVER_REINSTATED':
      return [`Automatic reinstatement as standbys of ${site}`, outcome];
    case 'AUTO_FAILOVER_LEASE_LOST':
      return ['This site lost its lease', `neither the observer nor ${site} renewed it`];
    case 'AUTO_FAILOVER_LEASE_REGAINED':
      return ['This site has its lease again', ''];
    default:
      return null;
  }
}
