/** Clauses shared by the administration statements: TENANT, UNTIL and durations. */
import { parseDuration } from '../../base/duration.ts';
import { ObError } from '../../base/errors.ts';
import { parseMoment } from '../../base/moment.ts';
import { type Scn, scn, scnUnlimited } from '../../base/scalars.ts';
import type { TokenCursor } from '../dialect/lex/token-cursor.ts';
import type { RecoveryBound, TenantList } from './statement.ts';

export function optionalEquals(cursor: TokenCursor): void {
  cursor.takeSymbol('=');
}

/** TENANT [=] name: mandatory in the sys tenant, forbidden in the others (OceanBase's rule). */
export class TenantClauses {
  readonly #cursor: TokenCursor;
  readonly #sys: boolean;

  constructor(cursor: TokenCursor, sys: boolean) {
    this.#cursor = cursor;
    this.#sys = sys;
  }

  /** One tenant; null in a user tenant's session. Throws OBS_SQL_TENANT_CLAUSE. */
  one(): string | null {
    if (!this.#cursor.take('tenant')) return this.none();
    this.#mustBeSys();
    optionalEquals(this.#cursor);
    return this.#userTenant(this.#cursor.nameOrString());
  }

  none(): null {
    if (this.#sys)
      throw new ObError('OBS_SQL_TENANT_CLAUSE', {
        what: 'this statement: TENANT = name is required in the sys tenant',
      });
    return null;
  }

  /** TENANT [=] ALL | t1, t2 | (t1, t2). */
  several(): TenantList {
    const cursor = this.#cursor;
    if (!cursor.take('tenant')) return this.none();
    this.#mustBeSys();
    optionalEquals(cursor);
    if (cursor.take('all')) return 'all';
    const bracketed = cursor.takeSymbol('(');
    const names: string[] = [];
    do names.push(this.#userTenant(cursor.nameOrString()));
    while (cursor.takeSymbol(','));
    if (bracketed) cursor.expectSymbol(')');
    return names;
  }

  #mustBeSys(): void {
    if (!this.#sys) throw new ObError('OBS_SQL_TENANT_CLAUSE', { what: "please don't specify tenant name" });
  }

  #userTenant(name: string): string {
    if (name.toLowerCase() === 'sys')
      throw new ObError('OBS_SQL_TENANT_CLAUSE', { what: 'tenant name, only support operating user tenant' });
    return name;
  }
}

/** UNTIL TIME='…' | UNTIL SCN=n | UNTIL UNLIMITED. */
export function until(cursor: TokenCursor): RecoveryBound {
  cursor.expect('until');
  const kind = cursor.expectOne('time', 'scn', 'unlimited');
  if (kind === 'unlimited') return { kind: 'unlimited' };
  optionalEquals(cursor);
  if (kind === 'time') return { kind: 'scn', scn: timeToScn(cursor.string()) };
  const token = cursor.peek();
  if (token?.kind !== 'number' || !/^\d{1,20}$/.test(token.text)) throw cursor.error();
  cursor.at++;
  const value = BigInt(token.text);
  if (value >= BigInt(scnUnlimited)) return { kind: 'unlimited' };
  return { kind: 'scn', scn: scn(Number(value)) };
}

/** A time without a zone is UTC, like every other time in SQL. Throws OBS_SQL_ARGUMENT. */
function timeToScn(text: string): Scn {
  const moment = parseMoment(text);
  if (moment !== null) return scn(moment.micros);
  throw new ObError('OBS_SQL_ARGUMENT', {
    what: "UNTIL TIME: write an existing date as 'YYYY-MM-DD hh:mm:ss[.ffffff]', in UTC or with an offset such as +02:00",
  });
}

/** '500ms', '5s', '1m'; a bare number counts seconds. Throws OBS_SQL_ARGUMENT. */
export function durationMs(cursor: TokenCursor): number {
  const token = cursor.peek();
  if (token?.kind !== 'string' && token?.kind !== 'number') throw cursor.error();
  cursor.at++;
  const ms = parseDuration(token.text, 's');
  if (ms === null)
    throw new ObError('OBS_SQL_ARGUMENT', {
      what: "the duration: expected a value such as '500ms', '5s', '1m' or '1h'",
    });
  return ms;
}
