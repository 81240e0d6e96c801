import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { undoMarksMax } from '../../../../src/tenant/limits.ts';
import { UndoMarks } from '../../../../src/tenant/worker/undo-marks.ts';

const markOf = (sequence: number) => ({ salt1: 1, salt2: 2, frame: sequence, databasePages: 1 });

test('the first commit that is still there is found, however many were taken back before it', async () => {
  const operation = fc.oneof(
    fc.record({ kind: fc.constant('commit' as const), count: fc.integer({ min: 1, max: 3 }) }),
    fc.record({ kind: fc.constant('commit' as const), count: fc.nat(undoMarksMax) }),
    fc.record({ kind: fc.constant('undo' as const), count: fc.integer({ min: 1, max: 5 }) }),
  );
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 12 }), operations => {
      const marks = new UndoMarks();
      const there: number[] = [];
      let last = 0;
      for (const { kind, count } of operations) {
        if (kind === 'commit') {
          for (let commit = 0; commit < count; commit++) {
            marks.add(++last, markOf(last));
            there.push(last);
          }
          continue;
        }
        const taken = there.splice(-count);
        const [first] = taken;
        if (first === undefined) continue;
        const keep = there.at(-1) ?? 0;
        expect(marks.firstAfter(keep)).toEqual(markOf(first));
        marks.cut(keep);
      }
    }),
  );
});

test('refusals without end leave the newest commit known', () => {
  const marks = new UndoMarks();
  marks.add(1, markOf(1));
  for (let sequence = 2; sequence < 3 * undoMarksMax; sequence++) {
    marks.add(sequence, markOf(sequence));
    expect(marks.firstAfter(1)?.frame).toBe(sequence);
    marks.cut(1);
  }
  expect(marks.firstAfter(0)?.frame).toBe(1);
});

test('a commit whose mark made room for a newer one is not known any more', () => {
  const marks = new UndoMarks();
  for (let sequence = 1; sequence <= undoMarksMax + 2; sequence++) marks.add(sequence, markOf(sequence));
  expect(marks.firstAfter(1)).toBeUndefined();
  expect(marks.firstAfter(2)?.frame).toBe(3);
  marks.cut(2);
  marks.add(undoMarksMax + 3, markOf(undoMarksMax + 3));
  expect(marks.firstAfter(1)).toBeUndefined();
  expect(marks.firstAfter(2)?.frame).toBe(undoMarksMax + 3);
});
