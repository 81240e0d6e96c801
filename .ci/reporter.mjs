/** A vitest reporter that records each test file's time and counts, failures and skips, for the summary of `.ci/run`. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';

const append = (file, text) => appendFileSync(join(process.env.OBSTANDBY_CI_RESULTS, file), `${text}\n`);

function recordFailure(place, errors) {
  const text = errors.map(error => error.stack || error.message).join('\n');
  // The message of a failed comparison abbreviates both values.
  const diff = stripVTControlCharacters(errors.map(error => error.diff ?? '').join('\n'));
  const differences = (diff.match(/^[+-].*/gm) ?? []).join('\n');
  append('failures', `FAILED ${place}\n${text.slice(0, 1_500)}\n${differences.slice(0, 1_500)}`.trimEnd());
}

export default class Reporter {
  onTestModuleEnd(module) {
    const path = module.relativeModuleId;
    const failed = [...module.children.allTests('failed')];
    for (const test of failed) recordFailure(`${path}: ${test.fullName}`, test.result().errors);
    // A file can fail outside its tests, in an import or a hook. That counts as one failure.
    const errors = [module, ...module.children.allSuites()].flatMap(suite => suite.errors());
    if (errors.length > 0) recordFailure(path, errors);
    for (const test of module.children.allTests('skipped'))
      append('skips', `SKIPPED ${path}: ${test.fullName.replaceAll('\n', ' ')}`);
    const { collectDuration, duration } = module.diagnostic();
    const seconds = ((collectDuration + duration) / 1_000).toFixed(1);
    const passed = [...module.children.allTests('passed')].length;
    append('files', `${seconds} ${passed} ${failed.length + Math.sign(errors.length)} ${path} ${module.project.name}`);
  }

  onTestRunEnd(_modules, unhandledErrors) {
    if (unhandledErrors.length > 0) recordFailure('outside any test', unhandledErrors);
  }
}
