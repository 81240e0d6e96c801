/**
 * The dashboard in a real browser, on two real sites. The tests run in order, on one page at the standby's
 * site.
 */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { launchBrowser } from '../support/browser.ts';
import { isPresent } from '../support/requirement.ts';
import { startStubbedSite } from '../support/stubbed-site.ts';
import { isWritable, startTwoSites, tenant } from '../support/two-sites.ts';
import { settled } from '../support/settled.ts';

describe.runIf(isPresent('the dashboard test', ['chromium']))('the dashboard', () => {
  let sites, browser, page, loginUrl;
  const consoleErrors = [];

  beforeAll(async () => {
    [sites, browser] = await Promise.all([startTwoSites(), launchBrowser()]);
    page = await browser.newPage();
    page.setDefaultTimeout(60_000);
    page.on('pageerror', error => consoleErrors.push(String(error)));
    page.on('console', message => message.type() === 'error' && consoleErrors.push(message.text()));
  });
  afterAll(async () => {
    await browser?.close();
    await sites?.close();
  });

  const shows = text => expect.poll(() => page.locator('body').innerText()).toMatch(text);
  const probe = async (site, role) =>
    (await fetch(`http://${site.addresses.httpAddress}/tenants/${tenant}/${role}`)).status;
  async function changeRole(label, ...choices) {
    await page.getByRole('button', { name: `${label}…` }).click();
    const start = page.getByRole('button', { name: `Start ${label.toLowerCase()}` });
    await page.locator('.steps li').first().waitFor();
    expect(await start.isDisabled()).toBe(true);
    for (const choice of choices) await page.getByLabel(choice).check();
    await page.getByLabel('to confirm').fill(tenant);
    await start.click();
    await shows(`${label} completed.`);
  }

  test('shows both sites, and a lag that follows the writes', async () => {
    loginUrl = (await sites.b.api.loginUrl()).url;
    await page.goto(loginUrl);
    await shows('orders is running, but not fully protected against the loss of a server');
    await shows(/server\?\s+Partly.*site\?\s+Yes.*DELETE\?\s+Unknown/s);
    await shows(/site-a\s*Source for 1 tenant/);
    await shows(/Path of the log.*Network.*behind.*to replay.*Largest lag/s);
    await shows(`SQL at ${sites.a.addresses.sqlAddress}`);
    await shows(new RegExp(`standby for 1 tenant\\s+${sites.b.addresses.sqlAddress}`));
    expect(page.url()).not.toContain('login');
    await page.getByLabel('Search tenants').fill('<b>x');
    await shows('No tenant matches “<b>x”');
    await page.getByLabel('Search tenants').fill('ORD');
    await page.getByRole('link', { name: tenant }).click();
    await page.locator('.chart canvas').waitFor();
    const logEnd = async () => Number(/LSN (\d+)/.exec(await page.locator('.properties').innerText())[1]);
    const before = await logEnd();
    sites.ledger.start(1);
    await expect.poll(logEnd).toBeGreaterThan(before + 20_000);
    await expect.poll(async () => (await sites.a.api.load()).busiest).toMatchObject([{ name: tenant }]);
    await sites.ledger.stop();
    expect(consoleErrors).toEqual([]);
  });

  test('shows a scheduled backup, and the times that it makes restorable', async () => {
    const { api } = sites.a;
    await api.call('archive-dest', {
      name: tenant,
      dest: `LOCATION=file://${sites.directory}/archive?create=true`,
    });
    await api.call('archive-start', { name: tenant });
    await api.call('job-schedule', { kind: 'backup', schedule: { when: '2s' } });
    const primary = await browser.newPage();
    await primary.goto((await api.loginUrl()).url);
    await primary.getByRole('cell', { name: /^\d+ s ago/ }).waitFor();
    await primary.getByText('Restorable from').waitFor();
    await api.call('job-pause', { kind: 'backup' });
    await primary.getByRole('link', { name: 'Jobs' }).click();
    await primary.getByText('Succeeded').first().waitFor();
    await primary.getByRole('link', { name: tenant }).first().click();
    await expect
      .poll(() => primary.locator('main').innerText())
      .toMatch(/Any time\s+from .* UTC to .* UTC\s+Backup/);
    await primary.close();
  });

  test('stays small with 5,000 tenants, on a phone, behind a reverse proxy with a path prefix', async () => {
    await using site = await startStubbedSite(5_000, '/db/rome');
    await using phone = await browser.newPage({ viewport: { width: 390, height: 844 } });
    phone.setDefaultTimeout(60_000);
    await phone.goto((await site.api.loginUrl()).url);
    await phone.getByRole('button', { name: 'Show more (4992 left)' }).waitFor();
    expect(phone.url()).toBe(`${site.api.url}/`);
    expect(await phone.locator('*').count()).toBeLessThan(2_000);
    expect(await phone.evaluate('document.documentElement.scrollWidth')).toBe(390);
    expect(JSON.stringify(await site.api.overview({ limit: 50 })).length).toBeLessThan(60_000);
    await phone.getByLabel('Search tenants').fill('shop-4999');
    await phone.getByRole('link', { name: 'shop-4999' }).click();
    await phone.locator('.chart canvas').waitFor();
    expect(await phone.evaluate('document.documentElement.scrollWidth')).toBe(390);
    expect(site.outsidePrefix).toEqual([]);
  });

  test('status --watch prints the same overview, again and again', async () => {
    const watch = spawn(process.execPath, [
      'bin/obstandby.js',
      'status',
      '--watch',
      '--config',
      sites.b.configFile,
    ]);
    onTestFinished(() => watch.kill());
    const rows = [];
    createInterface(watch.stdout).on('line', line => /^orders +STANDBY +\d/.test(line) && rows.push(line));
    await expect.poll(() => rows.length).toBeGreaterThan(1);
  });

  test('runs a switchover, and the probes follow it', async () => {
    const probes = () =>
      Promise.all([sites.a, sites.b].flatMap(site => [probe(site, 'primary'), probe(site, 'replica')]));
    expect(await probes()).toEqual([200, 503, 503, 200]);
    await changeRole('Switchover');
    expect([await isWritable(sites.a), await isWritable(sites.b)]).toEqual([false, true]);
    expect(await probes()).toEqual([503, 200, 200, 503]);
    await settled(sites.a, sites.b);
    await page.keyboard.press('Escape');
    await shows(/orders\s*Primary/);
    await page.locator('summary', { hasText: 'Switchover' }).click();
    await shows('Claim the next epoch');
    expect(consoleErrors).toEqual([]);
  });

  test('shows stale data as stale, and recovers with its history when the server restarts', async () => {
    const samples = async () =>
      (await sites.b.api.tenantDetail(tenant, '1h')).lag.series.transport.filter(lag => lag !== null);
    const before = await samples();
    expect(before).not.toEqual([]);
    // Until the old primary follows, the page says that there is no safe copy, and keeps that when it is
    // stale.
    await shows(/Data at risk\s*\d/);
    await sites.b.stop();
    await shows('No data from this server');
    await shows(/Data at risk\s*unknown/);
    await shows(/server\?\s+Unknown.*site\?\s+Unknown.*DELETE\?\s+Unknown/s);
    await sites.b.start();
    await shows('Live');
    await shows(/Data at risk\s*\d/);
    expect(await samples()).toEqual(before);
  });

  test('refuses a login URL that was used', async () => {
    page = await browser.newPage();
    await page.goto(loginUrl);
    await shows('already used');
  });

  test('refuses a failover while the primary is alive, and certifies one after it has died', async () => {
    await page.goto((await sites.a.api.loginUrl()).url);
    await page.getByRole('link', { name: tenant }).click();
    await page.getByRole('button', { name: 'Failover…' }).click();
    await shows('OBS_ROLE_');
    await page.getByLabel('to confirm').fill(tenant);
    expect(await page.getByRole('button', { name: 'Start failover' }).isDisabled()).toBe(true);
    await page.keyboard.press('Escape');
    await sites.b.kill();
    await changeRole('Failover', 'the primary has stopped');
    await shows('LOSS CERTIFICATE');
    expect(await isWritable(sites.a)).toBe(true);
  });

  test('switches all tenants of a paired site over', async () => {
    await sites.b.start();
    await sites.b.api.call('tenant-create', { name: 'shop' });
    await sites.a.api.call(
      'standby-follow',
      await sites.b.api.call('standby-credential', { site: 'site-a' }),
    );
    const status = async () =>
      (await sites.a.api.call('tenant-list', {})).find(({ name }) => name === 'shop')?.standby?.syncStatus;
    await expect.poll(status).toBe('NORMAL');
    await page.keyboard.press('Escape');
    await page.getByRole('link', { name: 'Tenants' }).click();
    await shows('Paired with site-b');
    await shows('1 tenant failed over to this site');
    await page.getByRole('button', { name: 'Switchover all…' }).click();
    await shows('1 skipped, 1 planned');
    await page.getByLabel('to confirm').fill('site-a');
    await page.getByRole('button', { name: 'Start switchover' }).click();
    await shows('1 skipped, 1 done');
    expect(await sites.a.api.call('tenant-show', { name: 'shop' })).toMatchObject({ role: 'PRIMARY' });
  });
});
