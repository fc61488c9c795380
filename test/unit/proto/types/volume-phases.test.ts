import test from 'ava';
import { assignedVolume } from '#proto/convert/volume.ts';
import { COURSES, PHASES } from '#proto/types/volumes/phases.ts';
import type { OperationWork } from '#proto/types/volumes/volume.ts';
import { operationOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';

test('phases: the stored name tells the phase within each course', (t) => {
  for (const phases of Object.values(COURSES))
    t.is(new Set(phases.map((phase) => PHASES[phase].stored)).size, phases.length);
});

test('phases: an operation without its fields neither compiles nor is read', (t) => {
  const wrong: OperationWork[] = [
    // @ts-expect-error It has no standby copy.
    { kind: 'failover', step: 'outlast-lease' },
    // @ts-expect-error It names no backup.
    { kind: 'restore', step: 'download' },
    // @ts-expect-error A move has no such phase.
    { kind: 'move', step: 'upload' },
  ];
  for (const work of wrong) {
    const message = assignedVolume.toWire(
      volumeOf(undefined, { operation: operationOf(work.kind, work.step) }),
    );
    t.throws(() => assignedVolume.fromWire(message), { message: /lacks its field|has no step/ });
  }
});
