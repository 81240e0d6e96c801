/** Files that are generated from code must equal what the code generates. `npm run docs` rewrites them. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { openApiDocument } from '../../src/api/openapi.ts';
import { sampleArbiterConfig } from '../../src/server/arbiter/config.ts';
import { sampleConfig } from '../../src/server/config/server-config.ts';
import { sampleObserverConfig } from '../../src/server/observer/config.ts';
import { sampleProxyConfig } from '../../src/server/proxy/config.ts';
import { cliReference, configurationReference, errorReference } from './reference-pages.ts';

const root = new URL('../../', import.meta.url);

test.each([
  ['config/server.sample.yaml', sampleConfig],
  ['config/arbiter.sample.yaml', sampleArbiterConfig],
  ['config/observer.sample.yaml', sampleObserverConfig],
  ['config/proxy.sample.yaml', sampleProxyConfig],
  ['docs/reference/cli.md', cliReference],
  ['docs/reference/configuration.md', configurationReference],
  ['docs/reference/errors.md', errorReference],
  ['docs/reference/openapi.json', () => `${JSON.stringify(openApiDocument(), null, 2)}\n`],
])('%s is up to date (if not: npm run docs)', (path, generate) => {
  const file = new URL(path, root);
  if (process.env['UPDATE'] === '1') writeFileSync(file, generate());
  expect(readFileSync(file, 'utf8')).toBe(generate());
});
