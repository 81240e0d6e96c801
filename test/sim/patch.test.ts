import { expect, test } from 'vitest';
import { applyPatches, during, misreport, pretend, wrap } from './patch.ts';

class Account {
  #balance = 10;

  get balance(): number {
    return this.#balance;
  }

  covers(amount: number): boolean {
    return amount <= this.balance;
  }

  withdraw(amount: number): void {
    if (!this.covers(amount)) throw new Error('not covered');
    this.#balance -= amount;
  }
}

const isRich = misreport(
  Account.prototype,
  it => it.balance,
  () => 1_000,
);

test('a patch acts until it is removed', () => {
  const account = new Account();
  const before = Object.getOwnPropertyDescriptors(Account.prototype);
  const undo = applyPatches([
    wrap(
      Account.prototype,
      it => it.withdraw,
      (real, amount) => real(2 * amount),
    ),
  ]);
  account.withdraw(1);
  undo();
  account.withdraw(1);
  expect(account.balance).toBe(7);
  expect(Object.getOwnPropertyDescriptors(Account.prototype)).toEqual(before);
});

test('a confined patch acts only inside the selected method', () => {
  const account = new Account();
  const undo = applyPatches([during(Account.prototype, it => it.withdraw, isRich)]);
  account.withdraw(30);
  expect(() => account.withdraw(2_000)).toThrow('not covered');
  expect(account.balance).toBe(-20);
  undo();
});

test('a missing member is named, and leaves no patch behind', () => {
  const stale = wrap(
    Account.prototype,
    it => Reflect.get(it, 'deposit'),
    () => {},
  );
  expect(() => applyPatches([isRich, during(Account.prototype, it => it.covers, stale)])).toThrow(
    'Account has no method deposit',
  );
  expect(new Account().balance).toBe(10);
  expect(() => pretend(new Account(), { credit: 1 } as Partial<Account>, () => {})).toThrow(
    'Account has no member credit',
  );
});

test('pretended values hold for one object and one call', () => {
  const [account, other] = [new Account(), new Account()];
  expect(pretend(account, { balance: 99 }, () => [account.covers(50), other.covers(50)])).toEqual([
    true,
    false,
  ]);
  expect(account.balance).toBe(10);
});
