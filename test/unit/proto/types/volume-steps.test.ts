import test from 'ava';
import { assignedVolume } from '#proto/convert/volume.ts';
import { COURSES, STEPS } from '#proto/types/volumes/steps.ts';
import type { OperationWork } from '#proto/types/volumes/volume.ts';
import { operationOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';

test('steps: the stored name tells the step within each course', (t) => {
  for (const steps of Object.values(COURSES))
    t.is(new Set(steps.map((step) => STEPS[step].stored)).size, steps.length);
});

test('steps: an operation without its fields neither compiles nor is read', (t) => {
  const wrong: OperationWork[] = [
    // @ts-expect-error It has no standby copy.
    { kind: 'failover', step: 'outlast-lease' },
    // @ts-expect-error It names no backup.
    { kind: 'restore', step: 'download' },
    // @ts-expect-error A move has no such step.
    { kind: 'move', step: 'upload' },
  ];
  for (const work of wrong) {
    const message = assignedVolume.toWire(
      volumeOf(undefined, { operation: operationOf(work.kind, work.step) }),
    );
    t.throws(() => assignedVolume.fromWire(message), { message: /lacks its field|has no step/ });
  }
});
