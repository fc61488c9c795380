import type {
  RestoredCopyRequest,
  RestoreTestRequest,
  RestoreTestResult,
  RestoreTestView,
} from '#proto/api/restore-tests.ts';
import { implement } from '#proto/api/routes.ts';
import { decodeBody, givenTextField, objectField, withDefault } from '#proto/api/specs/fields.ts';
import { NS_PER_MS } from '#proto/base/duration.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import { type RestoreTest, type TestResult, verdictOfTest } from '#proto/types/volumes/restore-test.ts';
import { timestamp } from '../api/convert/time.ts';
import type { Handlers } from '../api/handlers.ts';
import type { RestoreTests } from './control.ts';
import { nextTestAtMs } from './plan/schedule.ts';

interface TestManager {
  readonly control: { readonly restoreTests: RestoreTests };
}

const requestBody = objectField<RestoreTestRequest, RestoreTestRequest>({
  ID: ['ID', givenTextField],
  Check: ['Check', givenTextField],
  Service: ['Service', givenTextField],
  Timeout: ['Timeout', givenTextField],
});

const copyBody = objectField<RestoredCopyRequest, RestoredCopyRequest>({
  ID: ['ID', givenTextField],
  Timeout: ['Timeout', givenTextField],
  As: ['As', withDefault(givenTextField, '')],
  At: ['At', givenTextField],
});

export function restoreTestRoutes({ reads, writes }: Handlers<TestManager>): Route[] {
  const show = reads((view, { ref }) => json(testView(view.restoreTests.get(ref))));
  const start = writes(async ({ control }, request) => {
    const body = decodeBody(requestBody, await request.json<unknown>());
    return json({ ID: await control.restoreTests.start(request.ref, body) });
  });
  const copy = writes(async ({ control }, request) => {
    const body = decodeBody(copyBody, await request.json<unknown>());
    return json({ ID: await control.restoreTests.start(request.ref, body) });
  });
  const cancel = writes(async ({ control }, { ref }) => json({ ID: await control.restoreTests.cancel(ref) }));
  return [
    implement('GET /shoal/stacks/{name}/restore-test', show),
    implement('POST /shoal/stacks/{name}/restore-test', start),
    implement('POST /shoal/stacks/{name}/restored-copy', copy),
    implement('DELETE /shoal/stacks/{name}/restore-test', cancel),
  ];
}

function testView(row: RestoreTest | undefined): RestoreTestView {
  const { run, last, lastSuccess, lastCopy } = row ?? {};
  const nextAtMs = nextTestAtMs(row);
  return {
    ...(run && { Running: { ID: run.id, Stage: run.stage, TemporaryStack: run.copy } }),
    ...(last && { Last: resultView(last) }),
    ...(lastSuccess && verdictOfTest(lastSuccess) === 'passed' && { LastSuccess: resultView(lastSuccess) }),
    ...(lastCopy && { LastCopy: resultView(lastCopy) }),
    ...(Number.isFinite(nextAtMs) && { NextAt: timestamp(nextAtMs) }),
  };
}

function resultView(result: TestResult): RestoreTestResult {
  return {
    ID: result.id,
    Result: verdictOfTest(result),
    EndedAt: timestamp(result.endedAtMs),
    Duration: result.tookMs * NS_PER_MS,
    ...(result.momentAtMs !== undefined && { Moment: timestamp(result.momentAtMs) }),
    Volumes: result.volumes,
    Warnings: result.warnings,
    ...(result.error !== undefined && { Error: result.error }),
    LogLines: result.logLines,
  };
}
