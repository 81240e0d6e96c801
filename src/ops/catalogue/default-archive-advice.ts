/**
 * Names the primaries that a new default archive has left behind. Pure. A site does not move them by itself,
 * because a move leaves history behind.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import {
  isEncrypted,
  isSameArchive,
  locationParameter,
  locationToRepeat,
  publicLocation,
} from '../../archive/store/location.ts';
import { locationUri, placeOf } from '../../base/location.ts';
import { shellWord } from '../../base/shell-word.ts';
import { archiveOptionsText } from '../../sys/archive-dest.ts';
import { grouped, type SettingsFacts } from './differences.ts';

const isSameAccess = (one: string, other: string): boolean =>
  isSameArchive(one, other) &&
  locationParameter(one, 'access_key') === locationParameter(other, 'access_key');

export const defaultArchiveAdvice = (facts: SettingsFacts): SiteFinding[] => [
  ...overriddenLocation(facts),
  ...grouped(formerDefaults(facts)),
];

function overriddenLocation({ defaultArchive, configuredArchive }: SettingsFacts): SiteFinding[] {
  if (
    defaultArchive === null ||
    configuredArchive === null ||
    isSameAccess(defaultArchive, configuredArchive)
  )
    return [];
  return [
    {
      subject: 'archive.location',
      problem: `it has no effect, because a command has set the default archive ${publicLocation(defaultArchive)}`,
      nextStep: "Correct the configuration, or apply it: obstandby archive default ''",
    },
  ];
}

/** The default of this site, or else that of a paired one. */
const defaultOf = ({ defaultArchive, pairings }: SettingsFacts): string | null =>
  locationUri(
    defaultArchive ?? pairings.flatMap(each => each.archive ?? each.reportedArchive ?? [])[0] ?? '',
  );

function formerDefaults(facts: SettingsFacts): SiteFinding[] {
  const { store, defaultArchive, pairings } = facts;
  const wanted = defaultOf(facts);
  if (wanted === null || (defaultArchive === null && pairings.length > 1)) return [];
  const copies = store.copies.filter(({ isPrimary }) => isPrimary);
  const archived = copies.flatMap(copy => (copy.dest?.enabled === true ? { ...copy, dest: copy.dest } : []));
  const others = archived.filter(
    ({ dest }) => !(defaultArchive === null ? isSameArchive : isSameAccess)(dest.location, wanted),
  );
  // A change of the default may have left no trace, except that no tenant uses the new one.
  const isUnused = defaultArchive !== null && others.length === archived.length;
  const left = others.filter(({ incarnation, dest }) => {
    const { defaultLocation: former, previous } = store.entry(incarnation) ?? {};
    // A move must not end an encryption, and a tenant that was taken over has brought its location along.
    if (isEncrypted(dest.location) && !isEncrypted(wanted)) return false;
    return former === undefined ? isUnused && previous === undefined : former === dest.location;
  });
  const isAll =
    left.length === store.copies.length &&
    new Set(left.map(({ dest }) => archiveOptionsText(dest))).size === 1;
  return left.map(({ name: subject, dest }) => {
    const move = moveCommands(isAll ? '--all' : subject, wanted, archiveOptionsText(dest));
    if (isSameArchive(dest.location, wanted))
      return {
        subject,
        problem: "archiving still uses other credentials than the site's default",
        nextStep: `To replace them: ${move}`,
      };
    return {
      subject,
      problem: `the archive is still ${publicLocation(dest.location)}, although the site's default is ${publicLocation(wanted)}`,
      nextStep:
        placeOf(dest.location) === placeOf(wanted)
          ? 'An archive cannot change its key. Give the default an empty location, or its former key.'
          : `Earlier times stay in the old archive, which retention then leaves alone. To move: ${move}`,
    };
  });
}

function moveCommands(target: string, location: string, options: string): string {
  const flags = [...options.matchAll(/([A-Z_]+)=(\w+)/g)].map(
    ([, key = '', value]) => ` --${key.toLowerCase().replaceAll('_', '-')} ${value}`,
  );
  return [
    `archive stop ${target}`,
    `archive dest ${target} ${shellWord(locationToRepeat(location))}${flags.join('')}`,
    `archive start ${target}`,
    `backup ${target}`,
  ]
    .map(command => `obstandby ${command}`)
    .join('; ');
}
