/**
 * Names the tenants whose archive destination has not followed a role change or a new default. Pure. No
 * destination is changed by itself: another site may lack its credentials, and a move leaves history behind.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { locationToRepeat, publicLocation } from '../../archive/store/location.ts';
import { placeOf } from '../../base/location.ts';
import { locationUri } from '../../base/location.ts';
import { shellWord } from '../../base/shell-word.ts';
import { archiveOptionsText } from '../../sys/archive-dest.ts';
import { grouped, type SettingsFacts } from './differences.ts';
import { type Copy, type Entry, remoteSettings, tenantOf } from './entries.ts';

const parameterOf = (location: string, name: string): string | null =>
  new URLSearchParams(location.slice(location.indexOf('?') + 1)).get(name);
const keyFileOf = (location: string): string | null => parameterOf(location, 'key_file');

const isSameArchive = (one: string, other: string): boolean =>
  one === other || (placeOf(one) === placeOf(other) && keyFileOf(one) === keyFileOf(other));
const isSameAccess = (one: string, other: string): boolean =>
  one === other ||
  (isSameArchive(one, other) && parameterOf(one, 'access_key') === parameterOf(other, 'access_key'));

export function archiveDifferences(facts: SettingsFacts): SiteFinding[] {
  const { store } = facts;
  const lost = store.copies.flatMap(copy => {
    const entry = store.entry(copy.incarnation);
    return entry === undefined ? [] : lostDestination(facts, copy, entry);
  });
  return [...overriddenLocation(facts), ...grouped([...formerDefaults(facts), ...lost])];
}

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
  const { copies } = store;
  const archived = copies.flatMap(copy => (copy.dest?.enabled === true ? { ...copy, dest: copy.dest } : []));
  const others = archived.filter(
    ({ dest }) => !(defaultArchive === null ? isSameArchive : isSameAccess)(dest.location, wanted),
  );
  // A change of the default may have left no trace, except that no tenant uses the new one.
  const isUnused = defaultArchive !== null && others.length === archived.length;
  const left = others.filter(({ incarnation, dest }) => {
    const former = store.entry(incarnation)?.defaultLocation;
    return former === undefined ? isUnused : former === dest.location;
  });
  const isAll =
    left.length === copies.length &&
    new Set(left.map(({ dest, isPrimary }) => `${isPrimary} ${archiveOptionsText(dest)}`)).size === 1;
  return left.map(copy => {
    const { name: subject, dest } = copy;
    const move = moveCommands(copy, isAll ? '--all' : subject, wanted, archiveOptionsText(dest));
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

/** Compares a primary with what it had before its role change, and a standby with its primary. */
function lostDestination(facts: SettingsFacts, copy: Copy, entry: Entry): SiteFinding[] {
  const { name: subject, dest, isPrimary } = copy;
  const record = tenantOf(entry);
  const current =
    entry.origin !== null && record?.drop === null ? remoteSettings(entry.origin, record) : undefined;
  const { origin, archive } = (isPrimary ? entry.previous : current) ?? {};
  const pairing = facts.pairings.find(({ site }) => site === origin);
  if (archive === undefined || pairing === undefined) return [];
  const theirDefault = pairing.reportedArchive ?? pairing.archive;
  const own = dest?.location ?? facts.defaultArchive ?? pairing.archive ?? theirDefault;
  // Each site may have a default of its own, but that must not end the encryption unnoticed.
  const isKept =
    own !== null &&
    (isSameArchive(own, archive.location) ||
      ([theirDefault, facts.defaultArchive].some(
        each => each !== null && isSameArchive(each, archive.location),
      ) &&
        (keyFileOf(own) !== null || keyFileOf(archive.location) === null)));
  const options = dest === null ? '' : archiveOptionsText(dest);
  if (isKept && options === archive.options) return [];
  const [there, here] = [
    `${archive.location} ${archive.options}`,
    `${own === null ? 'none' : publicLocation(own)} ${options}`,
  ];
  return [
    {
      subject,
      problem: `the archive destination is ${there.trim()} at ${origin}, but ${here.trim()} here`,
      nextStep: `To use the same here: ${moveCommands(copy, subject, isKept ? own : archive.location, archive.options)}`,
    },
  ];
}

function moveCommands({ dest, isPrimary }: Copy, target: string, location: string, options: string): string {
  const flags = [...options.matchAll(/([A-Z_]+)=(\w+)/g)].map(
    ([, key = '', value]) => ` --${key.toLowerCase().replaceAll('_', '-')} ${value}`,
  );
  return [
    dest?.enabled === true ? `archive stop ${target}` : [],
    `archive dest ${target} ${shellWord(locationToRepeat(location))}${flags.join('')}`,
    `archive start ${target}`,
    isPrimary ? `backup ${target}` : [],
  ]
    .flat()
    .map(command => `obstandby ${command}`)
    .join('; ');
}
