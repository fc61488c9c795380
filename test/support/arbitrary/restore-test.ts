import type { Stored } from '#proto/types/objects.ts';
import type {
  RestoreTest,
  TestCheck,
  TestResult,
  TestRun,
  TestStage,
} from '#proto/types/volumes/restore-test.ts';
import { TEST_STAGES } from '#proto/types/volumes/restore-test.ts';
import fc from '#test/support/fast-check.ts';
import { count, flag, object, shortList, text, texts } from './specs.ts';

const common = { id: text, volumes: texts, warnings: texts };

const run = object<TestRun>(
  {
    ...common,
    ...{ copy: text, mounted: texts, sinceMs: count, timeoutMs: count },
    stage: fc.constantFrom(...(Object.keys(TEST_STAGES) as TestStage[])),
    checks: shortList(object<TestCheck>({ command: text, service: text }, {})),
  },
  { isConfined: flag, isKept: flag, untilMs: count, momentAtMs: count },
);

const result = object<TestResult>(
  { ...common, endedAtMs: count, tookMs: count, hasCheck: flag, logLines: texts },
  { error: text, momentAtMs: count },
);

export const anyRestoreTest = object<Omit<RestoreTest, keyof Stored>>(
  { id: fc.constantFrom('shop', 'blog') },
  {
    schedule: fc.record({ rules: texts, sinceMs: count }, { noNullPrototype: true }),
    run,
    last: result,
    lastSuccess: result,
    lastCopy: result,
  },
);
