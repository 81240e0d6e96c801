/** The errors that each retry rule covers. A change here changes what a role change repeats or gives up. */
import { expect, test } from 'vitest';
import { catalogue } from '../../../src/base/catalogue.ts';
import { isRetried } from '../../../src/base/errors.ts';

const codes = (area, names) => names.match(/\w+/g).map(name => `OBS_${area}_${name}`);

const cluster = codes(
  'CLUSTER',
  `
  BOOTSTRAPPED BOOTSTRAP_OTHER DIRECTORY_OTHER_MODE DIRECTORY_OTHER_NODE FILE_DAMAGED FULL LEADERS_LEFT
  LEASE_DIFFERS NOT_BOOTSTRAPPED NOT_LEADER NO_LEADER NO_SUCH_SERVER OF_ONE OUTCOME_UNKNOWN
  RECOVERY_REFUSED RECOVERY_UNFINISHED REMOVAL_PENDING REPLACED REPLICA_LEADS SECRET_FILE SERVER_EXISTS
  SERVER_LIST SERVER_NEEDED SERVER_NOT_EMPTY SERVER_OTHER_CLUSTER SERVER_REFUSED SERVER_UNHEARD
  SERVER_UNREACHABLE STALE_ORDER STOPS_ELSEWHERE ZONE_MISMATCH`,
);
const node = codes(
  'NODE',
  `
  BAD_REQUEST BUSY CLOSED DUPLICATE_ID FAILED LOST OTHER_CLUSTER OTHER_ID PROTOCOL SECRET SELF SILENT
  TIMEOUT UNKNOWN UNREACHABLE VERSION`,
);
const server = codes(
  'SERVER',
  `
  CANNOT_LISTEN CLOCK_JUMPED CLOSING DIRECTORY_FOREIGN DIRECTORY_LOCKED DIRECTORY_UNWRITABLE EXHAUSTED
  FOLLOWERS_FULL FOLLOWER_CONNECTED FORMAT_NEWER NO_SUCH_FOLLOWER NO_SUCH_TENANT OVERLOADED PAGE_BYTES
  PLATFORM SECRET_KEY STARTING TENANT_BUSY TENANT_CLOSED TENANT_EXISTS TENANT_HAS_STANDBYS TENANT_NAME
  TENANT_NOT_OPENED TENANT_NO_ROLE TENANT_STANDBYS_UNKNOWN WAKE_TIMEOUT`,
);
const site = codes(
  'SITE',
  `
  ARCHIVE_IN_USE BUSY CREDENTIAL_REFUSED ENDED KEY_NOT_ROTATED NOT_PAIRED NO_MATCH NO_PORT
  PAIRING_INVALID REMOVAL_PENDING REMOVAL_REFUSED RESTORE_REFUSED SOURCE_SILENT TENANT_DROPPED
  TENANT_NOT_ARCHIVED`,
);

test.for([
  [
    'next-leader',
    [
      'OBS_ROLE_STOPPED',
      'OBS_CLUSTER_OUTCOME_UNKNOWN',
      ...codes('LOG', 'BUSY TRANSFERRING OUTCOME_UNKNOWN CHANGE_UNKNOWN'),
    ],
  ],
  ['unsettled', [...cluster, ...node, ...server]],
  ['resume', [...cluster, ...node, 'OBS_ROLE_STOPPED', 'OBS_LOG_LEASE_LOST', 'OBS_TENANT_NOT_LEADER']],
  ['slowly', [...site, 'OBS_PEER_BAD_REQUEST']],
])('the rule %s covers exactly its codes', ([rule, expected]) => {
  const covered = Object.keys(catalogue).filter(code => isRetried({ code }, rule));
  expect(covered.toSorted()).toEqual(expected.toSorted());
});

test('the code of a later release has no rule', () => {
  expect(isRetried({ code: 'OBS_CLUSTER_LATER' }, 'resume')).toBe(false);
});
