/**
 * A real Prometheus runs the shipped configuration against two real sites; the dashboard, the alerts and the
 * manual must match.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { freePort } from '../../src/lab/free-port.ts';
import { isPresent } from '../support/requirement.ts';
import { query, startTwoSites, tenant } from '../support/two-sites.ts';

const read = (path: string) => readFileSync(path, 'utf8');
const rules = parse(read('config/prometheus/alerts.yml')).groups.flatMap(group => group.rules);
const rowsOf = (pattern: RegExp) =>
  [...read('docs/reference/metrics.md').matchAll(pattern)].map(match => match.slice(1).join(' '));

test('each alert has a test case in which it fires', () => {
  const cases = read('config/prometheus/alerts.test.yml');
  expect(rules.filter(({ alert }) => !cases.includes(`"${alert}"`))).toEqual([]);
});

describe.runIf(isPresent('the metrics test', ['prometheus', 'promtool']))('with Prometheus', () => {
  let sites, prometheus, address;

  beforeAll(async () => {
    sites = await startTwoSites();
    const { a, b, directory } = sites;
    await a.api.call('archive-dest', {
      name: tenant,
      dest: `LOCATION=file://${directory}/archive?create=true`,
    });
    await a.api.call('archive-start', { name: tenant });
    await a.api.call('backup', { name: tenant });

    const config = parse(read('config/prometheus/prometheus.yml'));
    config.global.scrape_interval = '1s';
    expect(config.scrape_configs).toHaveLength(2);
    for (const [index, site] of [a, b].entries()) {
      const job = config.scrape_configs[index];
      job.static_configs[0].targets = [site.addresses.httpAddress];
      const { token } = await site.api.call('token-create', { name: 'prometheus', scope: 'read' });
      writeFileSync(join(directory, job.authorization.credentials_file), `${token}\n`);
    }
    writeFileSync(join(directory, 'prometheus.yml'), stringify(config));
    copyFileSync('config/prometheus/alerts.yml', join(directory, 'alerts.yml'));
    address = `127.0.0.1:${await freePort()}`;
    const flags = [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=tsdb',
      `--web.listen-address=${address}`,
    ];
    prometheus = spawn('prometheus', flags, { cwd: directory, stdio: 'ignore' });
  });
  afterAll(async () => {
    if (prometheus?.kill('SIGKILL')) await once(prometheus, 'exit');
    await sites?.close();
  });

  const scrape = site => site.api.metrics();
  const valueOf = async (site, series: string) =>
    Number(
      (await scrape(site))
        .split('\n')
        .find(line => line.startsWith(`${series} `))
        ?.slice(series.length),
    );
  async function withoutSamples(expressions: string[]) {
    const empty = [];
    for (const expression of expressions) {
      const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(expression)}`);
      const { data, error } = await response.json();
      if (!(data?.result.length > 0)) empty.push([expression, error]);
    }
    return empty;
  }

  test('the alerts pass their test cases', () => {
    expect(
      execFileSync('promtool', ['test', 'rules', ...globSync('config/prometheus/*.test.yml')], {
        encoding: 'utf8',
      }),
    ).toContain('SUCCESS');
  });

  test('the manual lists exactly the metrics of a scrape, and promtool accepts their names', async () => {
    const own = (await scrape(sites.a)).match(/^(# \w+ )?obstandby_.*\n/gm).join('');
    const types = own.match(/(?<=^# TYPE ).*/gm);
    expect(rowsOf(/^\| `(obstandby_\w+)(?:\{.*\})?` \| (\w+) \|/gm).toSorted()).toEqual(types.toSorted());
    execFileSync('promtool', ['check', 'metrics'], { input: own });
  });

  test('commits, errors, log writes, elections and archive traffic are counted', async () => {
    const { a, b } = sites;
    const counts = () =>
      Promise.all(
        ['commit_duration_seconds_count', 'sql_errors_total{kind="invalid"}'].map(name =>
          valueOf(a, `obstandby_${name}`),
        ),
      );
    await query(a, 'CREATE TABLE counted (id INT PRIMARY KEY)');
    const [commits, errors] = await counts();
    await query(a, 'INSERT INTO counted VALUES (1)');
    await query(a, 'SELECT * FROM counted');
    await expect(query(a, 'INSERT INTO counted VALUES (1)')).rejects.toThrow(/Duplicate/i);
    expect(await counts()).toEqual([commits + 1, errors + 1]);
    expect(await valueOf(b, 'obstandby_commit_duration_seconds_count')).toBe(0);
    for (const name of [
      'fsync_duration_seconds_count',
      'elections_won_total',
      'archive_bytes_total{direction="written"}',
      'disk_free_bytes',
    ])
      expect(await valueOf(a, `obstandby_${name}`), name).toBeGreaterThan(0);
  });

  test('each query of the Grafana dashboard returns samples', async () => {
    const { panels, templating } = JSON.parse(read('config/grafana/obstandby.json'));
    const variables = templating.list.filter(({ type }) => type === 'query');
    const expressions = [
      ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
      ...variables.map(variable =>
        variable.query.replace(/^label_values\((.*), (\w+)\)$/, 'count by ($2) ($1) and on ($2) {$2!=""}'),
      ),
    ].map(text =>
      text
        .replaceAll('$site', 'site-a|site-b')
        .replaceAll('$tenant', tenant)
        .replaceAll('$__rate_interval', '1m'),
    );
    expect(expressions.length).toBeGreaterThan(20);
    await expect.poll(() => withoutSamples(expressions), { interval: 500 }).toEqual([]);
  });

  test('each selector of the alerts matches samples', async () => {
    const selectors = rules.flatMap(({ expr }) =>
      expr.match(/\b(up\b|obstandby_(?!arbiter|observer|proxy)\w+)(\{.*?\})?/g),
    );
    await expect.poll(() => withoutSamples(selectors), { interval: 500 }).toEqual([]);
  });
});
