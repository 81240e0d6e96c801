/** Errors of the server process and its admin API. */
import type { CatalogueRow } from '../error-kind.ts';

export const serverErrors = {
  OBS_SERVER_CANNOT_LISTEN: {
    retry: ['unsettled'],
    message: 'cannot listen for {door} on {address}: {why}',
    hint: 'Configure another address or port, or stop the process that is using it.',
  },
  OBS_SERVER_PLATFORM: {
    retry: ['unsettled'],
    message: 'obstandby cannot run on this system ({platform}): {why}',
    hint: 'Use x64 or arm64 Linux with glibc 2.34 or later (Debian 12, Ubuntu 22.04, RHEL 9), or build the image of deploy/Dockerfile.',
  },
  OBS_SERVER_STARTING: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: 'the server is starting',
    hint: 'Wait for it to start: obstandby status --wait 30s.',
  },
  OBS_SERVER_DIRECTORY_LOCKED: {
    retry: ['unsettled'],
    message: 'data directory {path} is in use by process {pid}',
    hint: 'Each server needs its own data directory. Stop that process, or configure another dataDirectory.',
  },
  OBS_SERVER_WORKERS_REMAIN: {
    message: 'a worker process of the last server in data directory {path} has not ended after {ms} ms',
    hint: 'It may be stopped, or waiting for the disk. Find the process that has workers.lock open in that directory, end it, and try again.',
  },
  OBS_SERVER_DIRECTORY_FOREIGN: {
    retry: ['unsettled'],
    message: '{path} is not an obstandby data directory: {why}',
    hint: 'Set dataDirectory to an empty directory or to one that obstandby created.',
  },
  OBS_SERVER_DIRECTORY_UNWRITABLE: {
    kind: 'disk',
    retry: ['unsettled'],
    message: 'cannot write to data directory {path}: {why}',
    hint: 'Check the free space on its disk, and the owner, permissions and mount options of the directory.',
  },
  OBS_SERVER_FORMAT_NEWER: {
    retry: ['unsettled'],
    message: '{path} has format version {found}; this release supports versions up to {known}',
    hint: 'Upgrade obstandby to at least the release that wrote it.',
  },
  OBS_SERVER_CLOCK_JUMPED: {
    retry: ['unsettled'],
    message: 'the system clock jumped {seconds} s {direction}; the server keeps its own time',
    hint:
      'If the system clock is now wrong, correct it. If it is right and obstandby status still reports the jump, run ' +
      'obstandby cluster accept-clock. Configure the time service to slew the clock rather than step it.',
  },
  OBS_SERVER_NO_SUCH_TENANT: {
    retry: ['unsettled'],
    message: "tenant '{tenant}' does not exist",
    hint: 'Run obstandby status to list the tenants.',
    mysql: { number: 5160, sqlState: 'HY000' },
  },
  OBS_SERVER_TENANT_EXISTS: {
    retry: ['unsettled'],
    message: "tenant '{tenant}' already exists",
    hint:
      'Use another name, or IF NOT EXISTS. Creating a standby fails even with IF ' +
      'NOT EXISTS if the existing tenant is a primary. To repeat a sign-up, use its original secret.',
    mysql: { number: 5156, sqlState: 'HY000' },
  },
  OBS_SERVER_TENANT_NAME: {
    retry: ['unsettled'],
    message: "'{tenant}' is not a valid tenant name",
    hint: 'Use at most 63 letters, digits, "_" and "-", starting with a letter or a digit. The name "sys" is reserved.',
  },
  OBS_SERVER_TENANT_NO_ROLE: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: 'tenant {tenant} has no role because it is being created or dropped',
    hint: 'Try again shortly. Run obstandby status to see whether the tenant is ready.',
  },
  OBS_SERVER_CLOSING: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: 'this server is shutting down',
    hint: 'Use another server, or try again after this one has restarted.',
  },
  OBS_SERVER_OVERLOADED: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: 'this server is overloaded and turns away {what}: its event loop is {delayMs} ms late',
    hint: 'Nothing was changed. Try again later. If this recurs, give the server more processor time or fewer busy tenants.',
    mysql: { number: 5150, sqlState: 'HY000' },
  },
  OBS_SERVER_TENANT_BUSY: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: "tenant '{tenant}' is being created, opened or dropped",
    hint: 'Try again shortly. Run obstandby status to see whether the tenant is ready.',
  },
  OBS_SERVER_WAKE_TIMEOUT: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: "tenant '{tenant}' has not woken after {ms} ms: in stage {stage}, it waits for {awaited}",
    hint: 'Try again. If this continues, run obstandby status to see which servers are down or overloaded.',
  },
  OBS_SERVER_TENANT_NOT_OPENED: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: "tenant '{tenant}' failed to open: {code}: {why}",
    hint: '{next} See the server log for details.',
    mysql: { number: 5150, sqlState: 'HY000' },
  },
  OBS_SERVER_TENANT_CLOSED: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: "tenant '{tenant}' is not currently open",
    hint: 'Try again later. An operator can see the cause with obstandby status.',
    mysql: { number: 5150, sqlState: 'HY000' },
  },
  OBS_SERVER_TENANT_HAS_STANDBYS: {
    retry: ['unsettled'],
    message: "tenant '{tenant}' is primary and has {count} connected standby(s)",
    hint: 'Add --yes (withStandbys in the API) to drop those at paired sites too. Drop other standbys first, or use FORCE (--force).',
  },
  OBS_SERVER_TENANT_STANDBYS_UNKNOWN: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: "cannot check whether tenant '{tenant}' has standbys because it has no leader: {why}",
    hint: 'Nothing was dropped. If the tenant is lost and you want to drop it anyway, use FORCE (--force).',
  },
  OBS_SERVER_NO_SUCH_FOLLOWER: {
    retry: ['unsettled'],
    message: "tenant '{tenant}' has no known standby at site {site}",
    hint:
      'Run obstandby status TENANT to list its standbys and the sites it is waiting for. Use the site ' +
      'id for a standby that has not connected since the server started.',
  },
  OBS_SERVER_FOLLOWERS_FULL: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message:
      'site {site} cannot become a standby: the tenant already has {count} current or former standby sites',
    hint: 'On the primary, run obstandby standby forget for each site that will not return.',
  },
  OBS_SERVER_FOLLOWER_CONNECTED: {
    retry: ['unsettled'],
    message:
      "cannot forget site {site}: it is a connected standby of tenant '{tenant}' and could be promoted",
    hint: 'Forget only sites that will not return. First drop the standby at that site, or change its source.',
  },
  OBS_SERVER_PAGE_BYTES: {
    retry: ['unsettled'],
    message: '{pageBytes} is not a valid page size',
    hint: 'Choose a power of two from 512 to 65536.',
  },
  OBS_SERVER_SECRET_KEY: {
    kind: 'corrupt',
    retry: ['unsettled'],
    message: 'cannot decrypt a stored secret ({what}) with the key of this site',
    hint: 'Restore the secret.key file that belongs to this data directory, or set the source or destination again.',
  },
  OBS_DUMP_UNREADABLE: {
    message: 'cannot read {path}: {why}',
    hint: 'Specify a clog block, a meta image, an archive segment, a manifest or a checkpoint record.',
  },
  OBS_DUMP_UNKNOWN_FORMAT: {
    message: '{path} is not in a known obstandby file format',
    hint: 'Specify a clog block, a meta image, an archive segment, a manifest or a checkpoint record.',
  },
  OBS_API_UNAUTHORIZED: {
    message: 'the request has no valid token',
    hint: 'Send "Authorization: Bearer <token>" with a token from obstandby token create, or with the content of http.token in the data directory.',
  },
  OBS_API_TOKEN_RESTRICTED: {
    message: "token '{name}' may not run {verb}, because this server sets http.restrictTokens",
    hint: "Run the command on the server's machine with --config, which uses its http.token. Nothing was changed.",
  },
  OBS_API_OWN_TOKEN: {
    message: "token '{name}' may not set the password of root@sys",
    hint: "Run the command on the server's machine with --config or --data, which uses its http.token. Nothing was changed.",
  },
  OBS_API_SCOPE: {
    message: "token '{name}' can only read",
    hint: 'Use a token with the scope operate: obstandby token create NAME --scope operate. Nothing was changed.',
  },
  OBS_API_FORBIDDEN: {
    message: 'the request is not allowed: {why}',
    hint: 'Use the command line, or send the API token. Behind a reverse proxy, pass the Host header on unchanged.',
  },
  OBS_API_LOGIN_EXPIRED: {
    message: 'this login URL was already used, has expired, or is older than the running server',
    hint: 'Get a new one: obstandby dashboard.',
  },
  OBS_API_BAD_REQUEST: {
    message: 'invalid request: {what}',
    hint: 'POST a JSON object to /api/v1/<operation>; GET /api/v1 lists the operations. Nothing was changed.',
  },
  OBS_API_TOKEN_EXISTS: {
    message: "a token named '{name}' already exists",
    hint: 'Choose another name, or first run obstandby token revoke {name}.',
  },
  OBS_API_NO_SUCH_TOKEN: {
    message: "there is no token named '{name}'",
    hint: 'obstandby token list shows the names. For the token of a libSQL client, add --tenant to both commands.',
  },
  OBS_API_TOKENS_FULL: {
    message: 'the cluster already has {max} tokens',
    hint: 'Revoke an unused one: obstandby token revoke NAME.',
  },
  OBS_API_NO_SUCH_VERB: {
    message: "unknown API operation '{verb}'",
    hint: 'GET /api/v1 lists the operations.',
  },
  OBS_API_UNREACHABLE: {
    kind: 'unavailable',
    message: 'cannot reach a server at {url}: {why}',
    hint: 'Start it with obstandby server --config FILE, or check the --config or --server option. If it is still starting, run obstandby status --wait 30s.',
  },
  OBS_API_TLS: {
    message: 'cannot connect securely to {url}: {why}',
    hint: 'Use https:// if and only if the server has http.tlsCertFile, a host name that is in its certificate (http.advertise for local commands), and --ca-file FILE for a private CA. Nothing was changed.',
  },
  OBS_API_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    message: 'the connection was lost while {verb} was running',
    hint: 'The operation may have continued on the server. Run obstandby status, then obstandby resume.',
  },
  OBS_API_GATEWAY: {
    kind: 'unknown',
    message: '{url} returned {why}',
    hint: 'Check the gateway or load balancer in front of the server. It may have passed the request on, so run obstandby status before you repeat a change.',
  },
  OBS_API_ANSWER_TOO_LONG: {
    message: 'the server sent a line longer than {bytes} bytes',
    hint: 'Check the address: the server is not obstandby, or is a much newer release.',
  },
  OBS_API_ARGUMENTS: {
    message: 'invalid arguments for {verb}: {problems}',
    hint: 'Correct the arguments and try again. Nothing was changed.',
  },
} as const satisfies Record<string, CatalogueRow>;
