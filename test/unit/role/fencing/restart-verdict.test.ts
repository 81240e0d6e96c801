import { expect, test } from 'vitest';
import {
  type Answers,
  judgeRestart,
  noWaiver,
  type StandIns,
  type UnconfirmedSite,
} from '../../../../src/role/fencing/restart-verdict.ts';

/** `replaced`: the primary that this site's failover replaced is away, and is not waited for. */
const codes = {
  confirmed: undefined,
  replaced: undefined,
  silent: 'OBS_PEER_TIMEOUT',
  leaderless: 'OBS_PEER_NOT_LEADER',
  'broke off': 'OBS_PEER_BROKE_OFF',
  denies: 'OBS_PEER_ACCESS_DENIED',
  rival: null,
} as const;

/** B is the paired site. C is another standby, which follows this site or B. */
const dimensions = {
  b: [...Object.keys(codes), 'absent'] as (keyof typeof codes | 'absent')[],
  c: ['absent', 'silent', 'silent behind B', 'rival'],
  archive: ['confirmed', 'unreadable', 'damaged', 'ahead'],
  earlier: ['nothing', 'rival', 'older'],
  waivedSites: ['none', 'unreachable', 'forced'],
  isArchiveWaived: [false, true],
  isCleared: [false, true],
  lease: ['not enrolled', 'lost', 'held', 'assured'],
  excused: ['', 'B', 'archive', 'B archive', 'B C archive'],
  isPromised: [false, true],
} as const;

type Case = { readonly [Key in keyof typeof dimensions]: (typeof dimensions)[Key][number] };

const allCases = Object.entries(dimensions).reduce<object[]>(
  (cases, [key, values]) => cases.flatMap(each => values.map(value => ({ ...each, [key]: value }))),
  [{}],
) as Case[];

const isOlder = ({ earlier, archive }: Case): boolean => earlier === 'older' || archive === 'ahead';
const hasObjection = (it: Case): boolean => isOlder(it) || [it.earlier, it.b, it.c].includes('rival');

function judge(it: Case): string {
  const { b, c } = it;
  const doubt = (site: string, code: string | null | undefined): UnconfirmedSite[] =>
    code === undefined ? [] : [{ site, problem: code === null ? null : { code } }];
  const answers: Answers<UnconfirmedSite> = {
    standbys: [
      ...(b === 'absent' ? [] : [{ site: 'B', hasConfirmed: b === 'confirmed' }]),
      ...(c === 'silent' || c === 'rival' ? [{ site: 'C', hasConfirmed: false }] : []),
    ],
    unconfirmed: [
      ...(b === 'absent' ? [] : doubt('B', codes[b])),
      ...(c === 'absent' ? [] : doubt('C', c === 'rival' ? null : codes.silent)),
    ],
    archive: it.archive,
    isOlder: isOlder(it),
    hasObjection: hasObjection(it),
  };
  const excused = it.excused.split(' ');
  const standIns: StandIns = {
    waiver: { ...noWaiver, sites: it.waivedSites, archive: it.isArchiveWaived },
    isArchiveCleared: it.isCleared,
    isEnrolled: it.lease !== 'not enrolled',
    lease:
      it.lease === 'held' || it.lease === 'assured' ? { peer: 'B', isAssured: it.lease === 'assured' } : null,
    excused: it.excused === '' ? undefined : { sites: excused, archive: excused.includes('archive') },
    promisedBy: it.isPromised ? ['B'] : [],
  };
  const verdict = judgeRestart(answers, standIns);
  if (verdict.kind === 'open') return `open by ${verdict.by}`;
  const { sites, archive } = verdict.missing;
  return `${verdict.kind}: ${[...sites.map(({ site }) => site), ...(archive ? ['archive'] : [])].join(' ')}`;
}

/** The rules as the manual states them, for these three witnesses. */
function expected(it: Case): string {
  const { b, c, archive, lease, waivedSites } = it;
  const waived = {
    none: [],
    unreachable: ['silent', 'leaderless'],
    forced: ['silent', 'leaderless', 'broke off', 'denies'],
  };
  const assured = lease === 'assured' && !isOlder(it) ? ['silent', 'leaderless', 'broke off'] : [];
  const needsB = !['absent', 'confirmed', 'replaced', ...waived[waivedSites], ...assured].includes(b);
  const needsC = c === 'rival' || (c !== 'absent' && waivedSites === 'none');
  const isLeased = (lease === 'held' || lease === 'assured') && b !== 'absent';
  const isSpared = it.isArchiveWaived || (!isOlder(it) && (it.isCleared || isLeased));
  const needsArchive = archive === 'ahead' || (archive !== 'confirmed' && !isSpared);
  const missing = [needsB && 'B', needsC && 'C', needsArchive && 'archive'].filter(each => each !== false);
  const names = missing.join(' ');
  if (names === '') return 'open by answers';
  if (hasObjection(it)) return `wait: ${names}`;
  const areSilent = (!needsB || b === 'silent') && (!needsArchive || archive === 'unreadable');
  if (areSilent && missing.every(each => it.excused.split(' ').includes(each))) return 'open by decision';
  if (it.isPromised && names === 'archive' && b === 'confirmed') return 'open by promise';
  if (it.isPromised && names === 'B' && lease !== 'lost')
    return it.isCleared && archive !== 'confirmed' ? 'open by promise' : 'ask-archive: B';
  return `wait: ${names}`;
}

const mayOpen = (it: Case): boolean => !judge(it).startsWith('wait');

test('every combination of answers and stand-ins has the verdict that the rules give', () => {
  expect(allCases.filter(it => judge(it) !== expected(it)).slice(0, 3)).toEqual([]);
  const kinds = new Set(allCases.map(it => judge(it).split(':')[0]));
  expect(kinds).toEqual(
    new Set(['open by answers', 'open by decision', 'open by promise', 'ask-archive', 'wait']),
  );
});

test('nothing stands in for a rival, or for an archive with more log', () => {
  const contradicted = allCases.filter(
    ({ b, c, archive }) => b === 'rival' || c === 'rival' || archive === 'ahead',
  );
  expect(contradicted.find(mayOpen)).toBeUndefined();
});

test('an older copy opens only if all witnesses confirm, or a repeated failover waives them', () => {
  const unwaived = allCases.filter(it => isOlder(it) && it.waivedSites === 'none' && !it.isArchiveWaived);
  const lacksAnswer = ({ b, c, archive }: Case): boolean =>
    !['absent', 'confirmed', 'replaced'].includes(b) || c !== 'absent' || archive !== 'confirmed';
  expect(unwaived.filter(lacksAnswer).find(mayOpen)).toBeUndefined();
});

test('a confirmation never closes a primary that would open without it', () => {
  const open = allCases.filter(it => it.b !== 'absent' && mayOpen(it));
  expect(open.find(it => !mayOpen({ ...it, b: 'confirmed' }))).toBeUndefined();
  expect(open.find(it => !mayOpen({ ...it, archive: 'confirmed' }))).toBeUndefined();
});
