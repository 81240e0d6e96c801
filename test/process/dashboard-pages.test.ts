/** The dashboard in a real browser, on a site whose responses the tests decide. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { needsPrimaryDown } from '../../src/base/catalogue/failover.ts';
import { ApiClient } from '../../src/client/api-client.ts';
import { launchBrowser } from '../support/browser.ts';
import { isPresent } from '../support/requirement.ts';
import { startStubbedSite } from '../support/stubbed-site.ts';
import { tenantInfo } from '../support/tenant-info.ts';

const longName = 'n'.repeat(62);
const noLag = { seconds: 0, bytes: 0 };
const standbyOf = (source: string, more = {}) => ({
  tenants: async () => [
    tenantInfo({
      name: longName,
      role: 'STANDBY',
      standby: {
        source,
        transport: 'network',
        syncStatus: 'NORMAL',
        comment: '',
        lag: { transport: noLag, flush: noLag, apply: noLag, datumTime: null },
        ...more,
      },
    }),
  ],
  lossCertificate: async () => null,
});
const paired = standbyOf('SERVICE=oslo:2882 USER=root@t LOCATION=file:///mnt/archive');

describe.runIf(isPresent('the dashboard test', ['chromium']))("the dashboard's pages", () => {
  let browser;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  async function open(operations: object, token?: string) {
    const site = await startStubbedSite(3, '/db', operations);
    const context = await browser.newContext({ viewport: { width: 390, height: 844 } });
    const page = await context.newPage();
    const api = token === undefined ? site.api : new ApiClient({ url: site.api.url, token });
    const { url: loginUrl } = await api.loginUrl();
    await page.goto(loginUrl);
    const shows = (text, tab = page) => expect.poll(() => tab.locator('body').innerText()).toMatch(text);
    await shows('Live');
    const button = (name: string) => page.getByRole('button', { name });
    const close = async () => {
      await context.close();
      await site[Symbol.asyncDispose]();
    };
    return { url: site.api.url, loginUrl, context, page, shows, button, [Symbol.asyncDispose]: close };
  }

  test('eight tabs stay live', async () => {
    let epoch = 1;
    await using site = await open({
      tenants: async () => [tenantInfo({ name: 'shop', roleEpoch: epoch })],
      lossCertificate: async () => null,
    });
    const tabs = [];
    while (tabs.length < 8) {
      tabs.push(await site.context.newPage());
      await tabs.at(-1).goto(`${site.url}/#/tenants/shop`);
    }
    epoch = 7;
    for (const tab of tabs) await site.shows(/Role epoch\s+7/, tab);
  });

  test('a value that is not renewed is shown as unknown', async () => {
    await using site = await open(paired);
    await site.page.getByRole('link', { name: longName }).click();
    await site.shows(/site\?\s+Yes.*Role epoch/s);
    await site.page.route('**/dashboard/tenants/*', () => {});
    await site.shows(/out of date.*site\?\s+Unknown.*Data at risk\s*unknown/s);
  });

  test('a failover waits for proof, renews its plan, and leaves a notice if it fails late', async () => {
    const ending = Promise.withResolvers();
    let lagMs = 0;
    const changeRoles = async ({ planOnly, overrides }) => {
      if (!planOnly) return ending.promise;
      const loss = `at most ${lagMs} ms of the primary's log is missing`;
      const detail = overrides.includes('primary') ? loss : `${loss}; ${needsPrimaryDown}`;
      return [{ tenant: longName, state: 'planned', detail, ms: 0 }];
    };
    await using site = await open({ ...paired, changeRoles });
    const { page, shows, button } = site;
    await button('Failover all…').click();
    await shows('cannot tell a dead primary from one that is cut off');
    await page.getByLabel('to confirm').fill('rome');
    expect(await button('Start failover').isDisabled()).toBe(true);
    lagMs = 37_500;
    await shows('a tenant loses at most 37.5 s');
    await page.getByLabel('--max-lag').fill('5');
    await shows('Give a time with its unit');
    await page.getByLabel('--max-lag').fill('');
    await page.getByLabel('the primary has stopped').check();
    await button('Start failover').click();
    await button('Close').click();
    ending.resolve([{ tenant: longName, state: 'failed', detail: 'the archive is away', ms: 0 }]);
    await shows(/Failover at rome: 1 failed.*the archive is away/s);
    await button('Dismiss').click();
    await expect.poll(() => page.getByRole('alert').count()).toBe(0);
  });

  test('--force does not hide a living primary, and without it the failover cannot start', async () => {
    const changeRoles = async ({ force }) => [
      { tenant: longName, state: force ? 'planned' : 'failed', detail: force ? '' : 'it is alive', ms: 0 },
    ];
    await using site = await open({ ...paired, changeRoles });
    const { page, shows, button } = site;
    await button('Failover all…').click();
    await page.getByLabel('to confirm').fill('rome');
    await shows('1 failed');
    expect(await button('Start failover').isDisabled()).toBe(true);
    await page.getByLabel('Skip every check').check();
    await shows(/Only --force gets past this: it is alive.*1 planned/s);
  });

  test('a site that shares only an archive finishes a switchover once the primary is sealed', async () => {
    const primaryLife = { isSealed: false };
    const verifies = [];
    await using site = await open({
      ...standbyOf('LOCATION=file:///mnt/archive', { primaryLife }),
      switchoverToPrimary: async (_name, { verify }) => {
        verifies.push(verify);
        return [];
      },
    });
    const { page, shows, button } = site;
    await button('Failover all…').waitFor();
    expect(await button('switchover').count()).toBe(0);
    primaryLife.isSealed = true;
    await button('Finish switchover of all…').click();
    await page.getByLabel('to confirm').fill('rome');
    await button('Start second half').click();
    await shows('1 done');
    expect([verifies[0], verifies.filter(verify => !verify)]).toEqual([true, [false]]);
  });

  test('the first screen has a cause, the answers and a tenant, whose page shows its load', async () => {
    const source = 'SERVICE=oslo:2882 USER=root@t';
    await using site = await open(standbyOf(source, { syncStatus: 'CHECK NETWORK', comment: 'refused' }));
    const { page, shows } = site;
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.locator('.banners').waitFor();
    const link = page.locator('#tenants').getByRole('link', { name: longName });
    const { y, height } = await link.boundingBox();
    expect(y + height).toBeLessThan(800);
    await link.click();
    await shows(/Sessions: 2, 1 in a transaction.*Now\s+4\.0 s.*UPDATE orders SET paid = \?/s);
  });

  test('a reader is named, is offered no change, and logs out', async () => {
    await using site = await open(paired, 'reader');
    await site.shows('reader, read-only');
    expect(await site.button('Failover all…').count()).toBe(0);
    await site.page.goto(site.loginUrl);
    await site.shows('your earlier session continues');
    await site.button('Log out').click();
    await site.shows('Run this on the server');
  });

  test('jobs and events are filtered by tenant, and a role change names its caller', async () => {
    const event = (module, name, tenant, detail) => ({
      time: 1e15,
      address: 'a',
      module,
      event: name,
      tenant,
      detail,
    });
    const events = [
      event('ROLE', 'ROLE_CHANGE', 'shop-1', { from: 'STANDBY', to: 'PRIMARY', epoch: 2 }),
      event('AUDIT', 'site-role-change', null, {
        caller: 'alice',
        via: 'token',
        outcome: 'OK',
        changed: 'shop-1',
      }),
      event('AUDIT', 'site-role-change', null, {
        caller: 'bob',
        via: 'token',
        outcome: 'OK',
        changed: 'shop-0',
      }),
      event('AUDIT', 'failover', 'shop-2', { caller: 'bob', via: 'token', outcome: 'OK' }),
    ];
    const run = { id: 1, kind: 'restore-test', state: 'succeeded', startTime: null, error: null };
    await using site = await open({
      jobs: async () => ({ queue: { problem: null }, jobs: [], defaults: [] }),
      jobHistory: async ({ tenant }) => [{ ...run, tenant: tenant ?? 'shop-0', detail: `of ${tenant}` }],
      latestEvents: async ({ module, tenant }) =>
        events.filter(
          each => each.module === (module ?? each.module) && each.tenant === (tenant ?? each.tenant),
        ),
      lossCertificate: async () => null,
    });
    const { page, shows, button } = site;
    await page.getByLabel('Search tenants').fill('shop-1');
    await page.getByRole('link', { name: 'shop-1' }).click();
    await page.getByRole('link', { name: 'Its jobs' }).click();
    await shows('of shop-1');
    await page.goBack();
    await page.goBack();
    expect(await page.getByLabel('Search tenants').inputValue()).toBe('shop-1');
    await page.getByRole('link', { name: 'Events' }).click();
    await button('Roles').click();
    await shows('by token bob');
    await page.getByLabel('Tenant', { exact: true }).fill('shop-1');
    await page.keyboard.press('Enter');
    await expect.poll(() => page.locator('tbody').innerText()).not.toContain('bob');
    await shows(/by token alice.*Role changed/s);
  });

  test('a long name does not widen the page of a phone', async () => {
    await using site = await open(paired);
    const width = () => site.page.evaluate('document.documentElement.scrollWidth');
    expect(await width()).toBe(390);
    await site.page.getByRole('link', { name: longName }).click();
    await site.page.locator('.chart canvas').waitFor();
    expect(await width()).toBe(390);
  });
});
