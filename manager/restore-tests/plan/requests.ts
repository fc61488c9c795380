import type { RestoredCopyRequest, RestoreTestRequest } from '#proto/api/restore-tests.ts';
import { HOUR_MS } from '#proto/base/duration.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { newId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { RestoreTest, TestCheck, TestRun } from '#proto/types/volumes/restore-test.ts';
import type { CreationContext } from '../../control/networks.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { Change, Update } from '../../store/changes.ts';
import { withoutStoredFields } from '../../store/unstored.ts';
import { checkTime } from '../../volumes/restores/logs.ts';
import { protectedVolumesOf } from './begin.ts';
import { checkFreeName } from './names.ts';
import type { Original } from './services.ts';
import { findMember, ownersOf } from './services.ts';

const TIMEOUT_DEFAULT_MS = HOUR_MS;
const COMMAND_CHARS_MAX = 16_384;
const RANDOM_CHARS = 8;

export type RunRequest = RestoreTestRequest & Partial<RestoredCopyRequest>;

export function putTest(row: Omit<RestoreTest, keyof Stored>): Change {
  return { kind: 'putRestoreTest', restoreTest: withoutStoredFields(row as RestoreTest) };
}

/** Returns a transaction that fails if the test's row, or a volume that it writes, has changed since the view. */
export function updateOf({ view, stack }: Original, changes: readonly Change[]): Update {
  const volumes = changes.flatMap((change) => (change.kind === 'putVolume' ? change.volume.id : []));
  return {
    changes,
    expects: [
      { table: 'restoreTest', id: stack, version: view.restoreTests.get(stack)?.version ?? 0 },
      ...volumes.map((id) => ({ table: 'volume' as const, id, version: view.volumes.get(id)?.version ?? 0 })),
    ],
  };
}

/** Throws why a user cannot start a test of this stack now. */
export function checkTestable(original: Original): void {
  const { view, stack } = original;
  if (servicesOfStack(view, stack).length === 0)
    throw new ShoalError('NOT_FOUND', `stack ${stack} not found: see "shoal stack ls"`);
  if (protectedVolumesOf(original).length === 0)
    throw refused(
      `stack ${stack} has no volume that gets backups: see "shoal volume ls" and "shoal backup enable"`,
    );
  if (view.restoreTests.get(stack)?.run !== undefined)
    throw new ShoalError(
      'CONFLICT',
      `a restore test of stack ${stack} is in progress: wait for its end, or run "shoal backup test ${stack} --cancel"`,
    );
}

/** What the request leaves open comes from the labels of the stack's services. Throws INVALID_ARGUMENT. */
export function newRun(original: Original, request: RunRequest, { random, nowMs }: CreationContext): TestRun {
  const { ID: id = newId(random) } = request;
  if (!/^[\w-]{1,64}$/.test(id)) throw invalid('invalid ID: expected 1 to 64 letters, digits, - and _');
  return {
    id,
    copy: `restore-test-${newId(random).slice(-RANDOM_CHARS)}`,
    stage: 'waiting',
    sinceMs: nowMs,
    timeoutMs: timeoutOf(original, request),
    checks: checksOf(original, request),
    ...{ volumes: [], mounted: [], warnings: [] },
    ...keptCopyOf(original, request),
  };
}

function keptCopyOf(original: Original, { As, At }: RunRequest): Partial<TestRun> {
  if (As === undefined) return {};
  checkTime(At);
  checkFreeName(original, As);
  return { copy: As, isKept: true, checks: [], ...(At !== undefined && { untilMs: Date.parse(At) }) };
}

function timeoutOf({ view, stack }: Original, { Timeout }: RestoreTestRequest): number {
  const labelled = servicesOfStack(view, stack).map(({ spec }) => settingsOf(spec).testTimeoutMs ?? 0);
  const { type } = SERVICE_SETTINGS.testTimeoutMs;
  const ms = Timeout === undefined ? Math.max(0, ...labelled) || TIMEOUT_DEFAULT_MS : type.parse(Timeout);
  if (ms === undefined)
    throw invalid(`invalid timeout ${JSON.stringify(Timeout)}: expected ${type.expected}`);
  return Math.ceil(ms);
}

function checksOf(original: Original, { Check, Service }: RestoreTestRequest): TestCheck[] {
  if (Check === undefined && Service !== undefined) throw invalid('--service needs --check');
  if (Check === undefined)
    return servicesOfStack(original.view, original.stack).flatMap(({ spec }) => {
      const command = settingsOf(spec).testCheck;
      return command?.trim() ? { command, service: spec.name } : [];
    });
  if (Check.trim() === '' || Check.length > COMMAND_CHARS_MAX)
    throw invalid(`invalid check: expected a shell command of 1 to ${COMMAND_CHARS_MAX} characters`);
  return [{ command: Check, service: serviceForCheck(original, Service) }];
}

function serviceForCheck(original: Original, name: string | undefined): string {
  const { view, stack } = original;
  const [only, second] =
    name === undefined
      ? ownersOf(original, protectedVolumesOf(original))
      : [findMember(original, [`${stack}_${name}`, name])];
  if (only !== undefined && second === undefined) return only.spec.name;
  const names = servicesOfStack(view, stack).map(({ spec }) => shortName(stack, spec.name));
  const found = name === undefined ? 'no single service that owns its data' : `no service ${name}`;
  throw invalid(`stack ${stack} has ${found}: give --service one of ${names.join(', ')}`);
}
