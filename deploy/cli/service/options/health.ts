import { parseWhole } from '../../option-values.ts';
import { CONTAINER, type Edit, type Json, valueAt, withValue } from './edits.ts';
import { type Flag, flag, switchFlag } from './flags.ts';
import { parseNanoseconds } from './values.ts';

const PATH = `${CONTAINER}.Healthcheck`;
const NONE = 'NONE';

const FIELDS: Readonly<Record<string, Flag<unknown>>> = {
  Test: flag('--health-cmd <command>', "shell command that checks a task; empty for the image's", (text) =>
    text === '' ? [] : ['CMD-SHELL', text],
  ),
  Interval: flag('--health-interval <duration>', 'time between checks', parseNanoseconds),
  Timeout: flag('--health-timeout <duration>', 'time limit of a check', parseNanoseconds),
  Retries: flag('--health-retries <count>', 'failed checks in a row that make a task unhealthy', parseWhole),
  StartPeriod: flag(
    '--health-start-period <duration>',
    'time in which failed checks do not count',
    parseNanoseconds,
  ),
  StartInterval: flag(
    '--health-start-interval <duration>',
    'time between checks in that period',
    parseNanoseconds,
  ),
};

const disable = switchFlag('--no-healthcheck', "run no health check, not even the image's");

/** The options for the health check. Each of them but `--no-healthcheck` enables a check that was disabled. */
export const HEALTH: Edit = {
  flags: [...Object.values(FIELDS), disable],
  apply(spec, { given }) {
    const changes = Object.entries(FIELDS).flatMap(([key, each]) =>
      given.all(each).map((value) => [key, value] as const),
    );
    if (given.last(disable) && changes.length > 0)
      throw new Error('--no-healthcheck conflicts with --health-* options');
    if (given.last(disable)) return withValue(spec, PATH, { Test: [NONE] });
    const enabled = valueAt(spec, `${PATH}.Test.0`) === NONE ? { Test: [] } : {};
    return withValue(spec, PATH, {
      ...(valueAt(spec, PATH) as Json | undefined),
      ...enabled,
      ...Object.fromEntries(changes),
    });
  },
};
