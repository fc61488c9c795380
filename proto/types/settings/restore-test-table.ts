import type { Setting } from './setting.ts';
import { duration, plainText } from './value-types.ts';

/* The settings of a stack's restore tests. They are labels of services, because a check runs like a task of its service. */

export const RESTORE_TEST_SETTINGS = {
  testSchedule: {
    label: 'shoal.restore-test.schedule',
    type: plainText('the five fields of crontab(5), a shortcut such as @weekly, or never'),
    help: "The backups of the service's stack are restored into a temporary stack at these times, in UTC.",
  },
  testCheck: {
    label: 'shoal.restore-test.check',
    type: plainText('a shell command'),
    help: "A restore test runs this command with the service's image, environment and secrets, and passes only if it succeeds.",
  },
  testTimeoutMs: {
    label: 'shoal.restore-test.timeout',
    type: duration('1s', '24h', '3h'),
    help: "A restore test of the service's stack fails after this time. The default is 1h.",
  },
} as const satisfies Record<string, Setting>;
