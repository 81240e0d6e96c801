/** Classifies archive failures during a role change, and adds the next step that fits that change. */
import { isObError, ObError } from '../base/errors.ts';

/** The archive did not respond, or its storage is missing, read-only, corrupt, or another tenant's. */
export const isArchiveFailure = (error: unknown): error is ObError =>
  isObError(error) && error.code.startsWith('OBS_ARCHIVE_');

/** The location can be read but has no manifest of this tenant, as in an empty mount point. */
export const isEmptyArchive = ({ code }: ObError): boolean =>
  code === 'OBS_ARCHIVE_NO_TENANT' || code === 'OBS_ARCHIVE_FOREIGN';

/** The same error with another hint. The code is kept, because scripts match on it. */
const withNextStep = (error: ObError, nextStep: string): ObError =>
  new ObError(error.code, { ...error.details, nextStep }, error);

/** The primary's site may have accepted another archive, which then has its newest log. */
const ifReplaced = ({ details }: ObError): string =>
  details['isWrongArchive'] === true
    ? "If the primary's site has accepted another archive there, accept it here too, so that the failover reads " +
      'its log: obstandby archive accept URI. '
    : '';

/** A store that has failed the test of conditional writes is refused until the operator accepts it. */
const ifDistrusted = ({ code, hint }: ObError): string =>
  code === 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES' || code === 'OBS_ARCHIVE_BUCKET_VERSIONED'
    ? `The store is not trusted. ${hint.replace(/\.$/, '')}. `
    : '';

/** For a failover that does not skip the archive. */
export const blocksFailover = (error: ObError, tenant: string): ObError =>
  withNextStep(
    error,
    `The archive may have more log, and the failover must claim its epoch there. ${ifReplaced(error)}` +
      ifDistrusted(error) +
      'Make the archive usable and run the command ' +
      `again. To promote this site without it, if the primary is down: obstandby failover ${tenant} --skip-archive`,
  );

/** For a failover that cannot use the archive which its site has promised to use. */
export const breaksPromise = (error: ObError, tenant: string): ObError =>
  withNextStep(
    new ObError(error.code, { ...error.details, isPromised: true }, error),
    `The primary can restart without this site unless the archive records the failover. ${ifReplaced(error)}` +
      ifDistrusted(error) +
      'Make the archive usable ' +
      `and run the command again. Or keep the old primary down, and run: obstandby failover ${tenant} --skip-archive`,
  );

/** For a switchover, or its rollback, at the sealed site. */
export const blocksSwitchover = (error: ObError, tenant: string): ObError =>
  withNextStep(
    error,
    `The archive decides which site may open. ${ifDistrusted(error)}` +
      'Make it usable and run the command again. If it is lost and no site ' +
      `has become primary, run obstandby failover ${tenant} --force at one site only; the sealed site has every commit.`,
  );

/** For a switchover at a site that is not sealed. Never suggests force: the primary may accept writes. */
export const blocksUnsealedSite = (error: ObError, tenant: string, canRollBack: boolean): ObError =>
  withNextStep(
    error,
    'The switchover needs the archive. Make it usable and run the command again. If it is lost, ' +
      (canRollBack ? `run obstandby rollback ${tenant}; then ` : '') +
      `obstandby status ${tenant} shows the next step at each site.`,
  );
