/** Collects the warnings among the progress reports of a restore, because `--json` prints no progress. */
import { isWarning, type Progress } from '../../api/tenant-types.ts';
import type { Output } from '../output.ts';

export function restoreWarnings(output: Output): { progress: Progress; fields(): { warnings?: string[] } } {
  const warnings: string[] = [];
  return {
    progress(report) {
      if (!isWarning(report)) return output.progress(report);
      warnings.push(report.detail);
      output.note(`${report.step}: ${report.detail}`);
    },
    fields: () => (warnings.length === 0 ? {} : { warnings }),
  };
}
