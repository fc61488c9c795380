import test from 'ava';
import type { OperationView } from '#proto/api/volumes.ts';
import { operationText } from '#proto/text/volumes.ts';

test('an operation shows an amount only while it transfers files', (t) => {
  const textOf = (Step: OperationView['Step']): string =>
    operationText({ Kind: 'restore', Node: 'a', Step, CopiedBytes: 3, TotalBytes: 0 } as OperationView);
  t.deepEqual(
    [textOf('copy'), textOf('replay'), textOf('stop')],
    ['copying, 3B', "replaying the database's log", 'stopping its tasks'].map(
      (text) => `restoring on a: ${text}`,
    ),
  );
});
