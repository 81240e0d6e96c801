import { expect, test } from 'vitest';
import { namesIn, withoutNames } from '../../../../src/ops/events/erased-names.ts';

test.for([
  ['arguments', 'shop template=acme from=s3://b/acme', 'shop template=(removed) from=s3://b/(removed)'],
  ['arguments', 'acme-2 my-acme my--acme acmes acme=1', 'acme-2 my-acme my--acme acmes acme=1'],
  ['changed', '* -acme -shop', '* -(removed) -shop'],
  ['firstFailure', "acme: tenant 'acme' is busy", "(removed): tenant '(removed)' is busy"],
  ['caller', 'root@acme', 'root@(removed)'],
  ['caller', 'acme', 'acme'],
  ['site', 'acme', 'acme'],
])('the %s "%s" of another tenant becomes "%s"', ([key, before, after]) => {
  const event = { tenant: 'shop', detail: { [key]: before } };
  const result = withoutNames(event, ['acme']);
  expect([result, result === event]).toEqual([
    { tenant: 'shop', detail: { [key]: after } },
    before === after,
  ]);
});

test("the tenant's own event loses its name and its paths, and keeps the rest", () => {
  const event = { tenant: 'acme', detail: { database: '/saved/acme-17.db', epoch: 2 } };
  expect(withoutNames(event, ['acme'])).toEqual({
    tenant: '(removed)',
    detail: { database: '(removed)', epoch: 2 },
  });
});

test('a pattern is no name', () => {
  expect(namesIn({ tenant: null, detail: { changed: 't* -t1' } })).toEqual(['t1']);
});

test("a sign-up's template and the tenant of an SQL login are names, and a token's name is none", () => {
  const names = (via: string) =>
    namesIn({ tenant: 'new', detail: { via, caller: 'root@acme', arguments: 'new template=base' } });
  expect([names('sql'), names('token')]).toEqual([
    ['new', 'base', 'acme'],
    ['new', 'base'],
  ]);
});

test.for([
  ['books members=one two', ['one', 'two']],
  ['pattern=t* except=one two parallel=4', ['one', 'two']],
  ['tenant=one daily', ['one']],
  ['kind=site invitee=oslo', []],
] as const)('the arguments "%s" name %j', ([words, names]) => {
  expect(namesIn({ tenant: null, detail: { arguments: words } })).toEqual(names);
});

test.for([
  ['admin', 'token-create', null, 'admin admin', 'admin admin'],
  ['base', 'token-create', null, 'web sign-up base', 'web sign-up (removed)'],
  ['backup', 'job-run', 'shop', 'backup shop', 'backup shop'],
  ['acme', 'archive-dest', 'shop', 'shop s3://b/acme', 'shop s3://b/(removed)'],
  ['acme', 'cluster-set', null, 'size 1 acme', 'size 1 (removed)'],
  ['oslo', 'invitation-create', null, 'invitee=oslo tenant=oslo', 'invitee=oslo tenant=(removed)'],
  ['true', 'tenant-drop', 'true', 'true force=true', '(removed) force=true'],
  ['true', 'tenant-sign-up', 'shop', 'shop template=true', 'shop template=(removed)'],
] as const)(
  'erasing %s takes only the tenant from the arguments of %s',
  ([name, event, tenant, from, to]) => {
    expect(withoutNames({ event, tenant, detail: { arguments: from } }, [name]).detail.arguments).toBe(to);
  },
);
