/** Errors of background jobs: schedules, runs and the Redis queue. */
import type { CatalogueRow } from '../error-kind.ts';

export const jobErrors = {
  OBS_JOB_SCHEDULE_INVALID: {
    message: 'invalid schedule: {why}',
    hint: "Give an interval such as 6h, or a cron expression such as '30 2 * * *' with a time zone such as Europe/Rome.",
  },
  OBS_JOB_NO_RETENTION_WINDOW: {
    message: 'the retention job has no retention window, so it deletes nothing',
    hint: 'Set one with obstandby jobs schedule retention --every 1d --keep 7d.',
  },
  OBS_JOB_PAUSED_FOR_SITE: {
    message: 'the {kind} job is paused for the whole site',
    hint: 'Run obstandby jobs resume {kind}, without a tenant.',
  },
  OBS_JOB_ABANDONED: {
    kind: 'unavailable',
    message: 'the job was started {attempts} times and never finished',
    hint: 'Check the server logs for crashes or restarts.',
  },
  OBS_JOB_COPIES_DIFFER: {
    kind: 'corrupt',
    message: 'the content of tenant {tenant} differs on {copies}',
    hint: 'Run obstandby verify {tenant} for the pages and the repair.',
  },
  OBS_JOB_RESTORE_TEST_FAILED: {
    kind: 'corrupt',
    message: 'the restored copy of tenant {tenant} is unusable: {why}',
    hint: 'Run obstandby verify {tenant} and obstandby archive verify {tenant}, then take a new base backup.',
  },
  OBS_JOB_NO_SCRATCH_SPACE: {
    message:
      'the restore test of tenant {tenant} needs {neededBytes} bytes of disk space, and {freeBytes} are free',
    hint: 'Free up space in the data directory, or schedule the restore test at a site that has room.',
  },
  OBS_JOB_REDIS_UNAVAILABLE: {
    kind: 'unavailable',
    message: 'Redis at {address} is unavailable: {why}',
    hint: 'Start or repair Redis, or remove jobs.redisUrl to use the embedded queue. No schedule is lost.',
  },
  OBS_JOB_REDIS_DENIED: {
    message: 'Redis at {address} refused the login or a command',
    hint: 'Correct the user and password in jobs.redisUrl and restart the server, or correct the ACL in Redis.',
  },
  OBS_JOB_REDIS_CLUSTER: {
    message: "Redis at {address} is in cluster mode and does not serve the queue's keys",
    hint: 'Set jobs.redisUrl to the primary of a cluster with one shard, without a database number, or to a Redis without cluster mode.',
  },
  OBS_JOB_REDIS_EVICTS: {
    message: 'Redis at {address} has maxmemory-policy {policy}, which can evict queued jobs',
    hint: 'Set maxmemory-policy to noeviction; jobs resume automatically.',
  },
} as const satisfies Record<string, CatalogueRow>;
