/** Removes the names of erased tenants from events. What happened, when, and who did it stay. Pure. */
import { hash } from 'node:crypto';
import type { ClusterEvent } from '../../api/cluster/event-types.ts';

type Named = Pick<ClusterEvent, 'tenant' | 'detail'> & { readonly event?: string };

/** No tenant can have this name. */
const removedName = '(removed)';

/** The texts that may name any tenant, and the paths that are made of the name of the event's own. */
const textKeys: ReadonlySet<string> = new Set(['changed', 'firstFailure', 'why']);
const pathKeys: ReadonlySet<string> = new Set(['database', 'report']);

/** The values of the arguments that name tenants. A list ends at the next key. */
const namedArguments =
  /(?<=(?:^| )(?:template|tenant|pattern)=)\S+|(?<=(?:^| )(?:members|except)=)\S+(?: [^\s=]+(?= |$))*/g;

/** The arguments whose values are fixed words, or name something other than a tenant. */
const otherArguments =
  /((?<=^| )(?:action|collation|dialect|invitee|kind|mode|others|overrides|primaryZone|scope|sites?)=[\w-]+(?= |$)|(?<=^| )(?!(?:template|tenant|pattern|members|except)=)\w+=(?:true|false)(?= |$))/;

/** The leading arguments that cannot be the name: a token's name and scope, or those about another tenant. */
function keptStart({ tenant, event }: Named, name: string, words: string): string {
  if (event === 'token-create' || event === 'token-revoke') return /^\S+(?: \S+)?/.exec(words)?.[0] ?? '';
  const isOfOther = tenant !== null && tenant !== name && tenant !== removedName;
  return isOfOther ? (/^(?:[\w-]+(?: |$))+/.exec(words)?.[0] ?? '') : '';
}

/** Returns the same object if it has none of the names. */
export const withoutNames = <Event extends Named>(event: Event, names: readonly string[]): Event =>
  names.reduce(withoutName, event);

function withoutName<Event extends Named>(event: Event, name: string): Event {
  const isOwn = event.tenant === name;
  const cleaned = (key: string, value: string): string => {
    if (pathKeys.has(key)) return isOwn ? removedName : value;
    if (!value.includes(name)) return value;
    if (key === 'caller')
      return value.endsWith(`@${name}`) ? value.slice(0, -name.length) + removedName : value;
    // A hyphen may be part of a name, or mark an exception in `changed`. A word before `=` is a key.
    const word = new RegExp(`(?<![\\w(]|\\w-+)${RegExp.escape(name)}(?![\\w=-])`, 'g');
    if (key !== 'arguments') return textKeys.has(key) ? value.replaceAll(word, removedName) : value;
    const start = keptStart(event, name, value);
    const parts = value.slice(start.length).split(otherArguments);
    return (
      start + parts.map((part, at) => (at % 2 === 0 ? part.replaceAll(word, removedName) : part)).join('')
    );
  };
  const changes = Object.entries(event.detail).flatMap(([key, value]): [string, string][] => {
    if (typeof value !== 'string') return [];
    const next = cleaned(key, value);
    return next === value ? [] : [[key, next]];
  });
  if (!isOwn && changes.length === 0) return event;
  const detail = { ...event.detail, ...Object.fromEntries(changes) };
  return { ...event, tenant: isOwn ? removedName : event.tenant, detail };
}

export const digestOfName = (site: string, name: string): string =>
  hash('sha256', `${site} ${name}`).slice(0, 16);

/** The words of some events that may be names of tenants. */
export function wordsIn(events: readonly Named[]): Set<string> {
  const texts = events.flatMap(({ tenant, detail }) => [tenant, ...Object.values(detail)]);
  const words = texts.join(' ').match(/[\w-]+/g) ?? [];
  return new Set([...words, ...words.map(word => word.replace(/^-/, ''))]);
}

/** The words of an event that are certainly names of tenants. */
export function namesIn({ tenant, detail }: Named): string[] {
  const changed = String(detail['changed'] ?? '').split(' ');
  const listed = String(detail['arguments'])
    .matchAll(namedArguments)
    .flatMap(([names]) => names.split(' '));
  const login = detail['via'] === 'sql' ? /@([^@]+)$/.exec(String(detail['caller']))?.[1] : undefined;
  return [tenant ?? '', ...listed, login ?? '', ...changed.map(word => word.replace(/^-/, ''))].filter(word =>
    /^[\w-]+$/.test(word),
  );
}
