/**
 * The JSON that is posted to `notify.url`. Pure. Must never let a name or an error become markup in `text`.
 */
import { type Cause, causeText } from '../../api/status/cause.ts';
import { listText } from '../../api/status/outage.ts';
import { countText } from '../../base/quantities.ts';
import { messageNamesMax, textCausesMax, textLineMax } from './limits.ts';

export type Role = 'PRIMARY' | 'STANDBY';

/** What one look at the site has found. */
export interface SiteLook {
  /** In microseconds since 1970. */
  readonly time: number;
  /** The most harmful first. */
  readonly causes: readonly Cause[];
  /** A state that passes by itself is under way, and may hide causes. */
  readonly isInProgress?: boolean;
  /** `role` is null while it is unknown or changing. The list is null if the tenants could not be read. */
  readonly tenants:
    | readonly {
        readonly incarnation: string;
        readonly name: string;
        readonly role: Role | null;
        readonly epoch: number;
      }[]
    | null;
  /** The state of automatic failover in words, or null if it is not enabled or not known. */
  readonly autoFailover: string | null;
}

interface RoleChange {
  readonly role: Role;
  readonly tenants: number;
  /** The first of them. */
  readonly names: readonly string[];
}

export interface Message {
  readonly text: string;
  readonly kind: 'causes' | 'roles' | 'heartbeat';
  readonly site: string;
  readonly time: number;
  readonly severity: Cause['severity'] | 'ok';
  readonly causes: readonly Cause[];
  readonly roles?: readonly RoleChange[];
}

/** Chat services have no escape in common, so each character of their markup gives way to a look-alike. */
const lookAlikes: Readonly<Record<string, string>> = {
  '<': '‹',
  '>': '›',
  '[': '(',
  ']': ')',
  '&': '＆',
  '@': '＠',
  '#': '＃',
  '*': '∗',
  '`': "'",
  '~': '∼',
  '|': '¦',
  '\\': '＼',
};
const zeroWidthSpace = '\u200b';

/** One line in which a chat service finds no mention, link, emoji or other markup. */
export function inertLine(text: string): string {
  const line = text.length > textLineMax ? `${text.slice(0, textLineMax - 1)}…` : text;
  return (
    line
      .toWellFormed()
      .replaceAll(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, ' ')
      .replaceAll(/[<>[\]&@#*`~|\\]/g, character => lookAlikes[character] ?? '')
      // An underscore inside a word marks nothing, and is common in names and error codes.
      .replaceAll(/(?<![\p{L}\d])_|_(?![\p{L}\d])/gu, '＿')
      // This breaks up schemes, emoji codes and domain names, but no time or number.
      .replaceAll(/(?<=\p{L}):(?=\S)|:(?=[\p{L}/+-])|\.(?=\p{L}{2})/gu, `$&${zeroWidthSpace}`)
  );
}

function causeLines({ causes, time }: SiteLook): string[] {
  const lines = causes.slice(0, textCausesMax).map(cause => {
    const text = causeText(cause, time);
    const { names = [] } = cause;
    // `status` has a table of the tenants, and a message has none.
    if (names[0] === undefined || text.includes(names[0])) return text;
    return `${text} Affected: ${names.slice(0, 5).join(', ')}${names.length > 5 ? ' and more' : ''}.`;
  });
  const more = causes.length - lines.length;
  return more === 0 ? lines : [...lines, `And ${more} more; run obstandby status.`];
}

function messageOf(kind: Message['kind'], site: string, look: SiteLook, lines: readonly string[]): Message {
  const { time, causes } = look;
  const text = lines.map(inertLine).join('\n');
  return { text, kind, site, time, severity: causes[0]?.severity ?? 'ok', causes };
}

const problemCount = ({ causes }: SiteLook): string =>
  causes.length === 0 ? 'no problems' : countText(causes.length, 'problem');

export const causesMessage = (site: string, look: SiteLook): Message =>
  messageOf('causes', site, look, [
    `Site ${site} has ${problemCount(look)}${look.causes.length === 0 ? ' any more' : ''}.`,
    ...causeLines(look),
  ]);

export function heartbeatMessage(site: string, look: SiteLook): Message {
  const tenants = look.tenants === null ? '' : `${countText(look.tenants.length, 'tenant')} and `;
  const failover = look.autoFailover === null ? '' : ` Automatic failover: ${look.autoFailover}.`;
  return messageOf('heartbeat', site, look, [
    `Heartbeat: site ${site} has ${tenants}${problemCount(look)}.${failover}`,
    ...causeLines(look),
  ]);
}

export function rolesMessage(
  site: string,
  look: SiteLook,
  changed: Iterable<{ readonly name: string; readonly role: Role }>,
): Message {
  const groups = [...Map.groupBy(changed, ({ role }) => role)].map(([role, group]) => ({
    role,
    names: group.map(({ name }) => name).sort(),
  }));
  const lines = groups.map(
    ({ role, names }) =>
      `Site ${site} is now ${role.toLowerCase()} for ${countText(names.length, 'tenant')}: ${listText(names)}.`,
  );
  const roles = groups.map(({ role, names }) => ({
    role,
    tenants: names.length,
    names: names.slice(0, messageNamesMax),
  }));
  return { ...messageOf('roles', site, look, lines), roles };
}
