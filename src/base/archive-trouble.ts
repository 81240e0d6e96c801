/**
 * Tells from the text of an archive's error what an operator must do. A tenant's status has only that text.
 * Pure.
 */
import { shellWord } from './shell-word.ts';

/** `absent`: the store responds, but the location is empty or holds another archive. */
export function archiveTrouble(error: string): 'absent' | 'full' | 'unreachable' {
  if (/ is not there: | holds another archive, |archive-id is damaged/.test(error)) return 'absent';
  return error.includes(' has no space left: ') ? 'full' : 'unreachable';
}

/** `isObserver`: the archive holds the leases of automatic failover. */
export function storageStep(dest: string, error: string, isObserver = false): string {
  switch (archiveTrouble(error)) {
    case 'absent': {
      const accept = `obstandby archive accept ${shellWord(dest)} --yes`;
      return `Mount it again, or point the server at the right store. If it is lost for good, begin a new one there: ${isObserver ? `obstandby auto-failover disable; ${accept}; then enable automatic failover again.` : accept}`;
    }
    case 'full':
      return 'Add space, and archiving resumes by itself. Or delete old backups and log: obstandby archive purge --all --keep DURATION';
    default:
      return "Repair the archive's storage, or this site's access to it; archiving resumes by itself.";
  }
}
