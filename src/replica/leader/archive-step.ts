/** The next step that `status` suggests for a primary whose archive needs an operator. Pure. */
import type { Advice } from '../../api/status/advice.ts';
import { archiveTrouble, storageStep } from '../../base/archive-trouble.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { ArchiveFault } from '../../archive/archiver/language.ts';
import { unreachable } from '../../base/assert.ts';

type Archive = NonNullable<TenantInfo['archive']>;

/** Null unless the archive has a fault. */
export function archiveAdvice(name: string, archive: Archive | null, isBackingUp = false): Advice | null {
  const fault = archive?.fault;
  if (archive === null || fault === undefined) return null;
  return fault === 'needs-backup' && isBackingUp
    ? { code: 'wait-for-backup', text: 'Wait: a base backup is being taken.' }
    : { code: `archive-${fault}`, text: archiveStep(name, fault, archive) };
}

function archiveStep(name: string, fault: ArchiveFault, { dest, comment }: Archive): string {
  const backup = `obstandby backup ${name}`;
  const move = `obstandby archive stop ${name}; obstandby archive dest ${name} NEW_URI; obstandby archive start ${name}; ${backup}`;
  switch (fault) {
    case 'needs-backup':
      return `The archive cannot be restored to its end. Take a new base backup: ${backup}`;
    case 'diverged':
      return (
        'The archive has commits that this tenant lacks; its data directory may be an older copy. Keep that archive: ' +
        `obstandby restore can read those commits into another tenant. To protect this one, archive to an empty location: ${move}`
      );
    case 'corrupt':
      return `Put the damaged object back from a copy of the archive, or archive to an empty location: ${move}`;
    case 'unavailable':
      return archiveTrouble(comment) === 'unreachable'
        ? `${storageStep(dest, comment)} If it is lost, archive to an empty location: ${move}`
        : storageStep(dest, comment);
    default:
      return unreachable(fault);
  }
}
