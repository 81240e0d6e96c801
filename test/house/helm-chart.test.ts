/** The chart's version, and the order in which an upgrade replaces pods. */
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { nextPod } from '../../deploy/helm/scripts/restart.mjs';
import { readSource } from './source-tree.ts';

test('the chart, the manifests and the Compose file have the version of the package', () => {
  const { version } = JSON.parse(readSource('package.json'));
  expect(parse(readSource('deploy/helm/Chart.yaml'))).toMatchObject({ version, appVersion: version });
  expect(parse(readSource('deploy/kubernetes/kustomization.yaml')).images).toMatchObject([
    { newTag: version },
  ]);
  expect(parse(readSource('deploy/compose.yaml'))['x-image'].image).toBe(`obstandby:${version}`);
});

test.each([
  ['ready, ready, ready', 0],
  ['new ready, ready, ready', 1],
  ['ready, ready, down', 2],
  ['ready, ready, behind', 2],
  ['new down, down, down', 1],
  ['new stuck, stuck, stuck', 1],
  ['ready, ready', undefined],
  ['ready ending, ready, ready', undefined],
  ['new down, ready, ready', undefined],
  ['new stuck, behind, ready', undefined],
  ['new down, stuck, stuck', undefined],
  ['new behind, stuck, stuck', undefined],
])('of the pods %s, an upgrade replaces number %s', (states, expected) => {
  const pods = states.split(', ').map((state, name) => ({
    name,
    isCurrent: state.includes('new'),
    isEnding: state.includes('ending'),
    isStarted: !state.includes('down'),
    isReady: state.includes('ready'),
    unchangedMs: state.includes('behind') ? 0 : 60_000,
  }));
  expect(nextPod(pods, 3)?.name).toBe(expected);
});
