import test, { type ExecutionContext } from 'ava';
import { ApiError } from '#proto/api/client.ts';
import { claimsOf, contains, isCallOf } from '../conformance/api/description.ts';
import { EFFECTS } from '../conformance/api/effects/all.ts';
import type { Effect } from '../conformance/api/effects/effect.ts';
import { EffectLab } from '../conformance/api/effects/lab.ts';
import { serviceBody, taskWith } from '../conformance/api/effects/services.ts';
import { SWARM_LEAVE } from '../conformance/api/effects/swarm.ts';
import { INIT_REFUSALS, REFUSALS, type Refusal } from '../conformance/api/refusals.ts';

/* Sends the effects and refusals that test/conformance/api declares to one daemon. */

const lab = new EffectLab();

test.before(() => lab.open());
test.after.always(() => lab[Symbol.asyncDispose]());

function removeService(): Promise<void> {
  return lab.delete('/services/probe').catch(() => undefined);
}

function testEffect({ title, inputs, check }: Effect): void {
  test.serial(title, async (t) => {
    await lab.reset();
    t.teardown(removeService);
    await check(t, lab);
    const unsent = claimsOf(inputs).flatMap(({ operation, inputs: claimed }) => {
      const calls = lab.calls.filter((call) => isCallOf(operation, call));
      return claimed.filter((input) => !calls.some((call) => contains(call, input)));
    });
    t.deepEqual(unsent, [], 'the test sends every input that it declares');
  });
}

/** Sends a request. If it updates an object, with the object's current version. */
async function send(call: Refusal): Promise<unknown> {
  const [, object] = /^POST (.*)\/update$/.exec(call.line) ?? [];
  if (object === undefined) return lab.send(call);
  if (object === '/services/probe')
    await lab.post('/services/create', serviceBody({ Mode: { Replicated: { Replicas: 0 } } }));
  const { Version } = await lab.get<{ Version: { Index: number } }>(object);
  return lab.send({ ...call, query: { version: Version.Index } });
}

async function checkRefusals(t: ExecutionContext, refusals: readonly Refusal[]): Promise<void> {
  for (const refusal of refusals) {
    const { line, body, message, byTask } = refusal;
    const what = `${line} ${JSON.stringify(body)}`;
    if (byTask) await send(refusal).then(() => taskWith(lab, message));
    else await t.throwsAsync(send(refusal), { instanceOf: ApiError, message }, what);
    await removeService();
  }
}

test.serial('swarm init: refused inputs get their error', (t) => checkRefusals(t, INIT_REFUSALS));

for (const effect of EFFECTS) testEffect(effect);

test.serial('refused inputs get their error', async (t) => {
  for (const kind of ['secrets', 'configs'])
    await lab.post(`/${kind}/create`, { Name: 'fixed', Data: 'YQ==' });
  await checkRefusals(t, REFUSALS);
});

testEffect(SWARM_LEAVE);
