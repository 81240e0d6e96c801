/** Which tenants a command for many has changed, in the few characters of an audit record. Pure. */
import { matchesGlob } from '../tenant-batch.ts';
import type { ClusterEvent } from './event-types.ts';

/** Lists the changed names, or else the pattern with `-` before each exception, or else only the pattern. */
export function changedText(
  pattern: string,
  outcomes: readonly { readonly tenant: string; readonly isChanged: boolean }[],
  lengthMax: number,
): string {
  const names = outcomes.flatMap(({ tenant, isChanged }) => (isChanged ? tenant : []));
  const exceptions = outcomes.flatMap(({ tenant, isChanged }) => (isChanged ? [] : `-${tenant}`));
  const texts = [names.join(' '), [pattern, ...exceptions].join(' ')];
  return texts.find(text => text.length <= lengthMax) ?? pattern;
}

/** Whether the record of a role command is about this tenant. One that has failed has only its pattern. */
export function concernsTenant({ tenant, detail }: ClusterEvent, name: string): boolean {
  if (tenant !== null) return tenant === name;
  const selected = detail['changed'] ?? /\bpattern="?([^\s"]+)/.exec(String(detail['arguments']))?.[1] ?? '';
  const words = String(selected).split(' ');
  return !words.includes(`-${name}`) && words.some(word => matchesGlob(word, name));
}
