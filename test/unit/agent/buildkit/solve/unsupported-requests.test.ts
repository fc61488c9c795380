import test from 'ava';
import { checkBuildPolicies } from '#agent/buildkit/solve/unsupported-requests.ts';
import { buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';

/** Checks a client that answers with these bytes, or with an error. */
function check(answer: readonly number[] | Error): Promise<void> {
  const call = (): Promise<never> =>
    answer instanceof Error
      ? Promise.reject(answer)
      : Promise.resolve(buildkitCodec.decode('PolicyAnswer', Buffer.from(answer)) as never);
  return checkBuildPolicies({ sourcePolicySession: 'a' }, { id: 'a', call }, new AbortController().signal);
}

test('build policies: a client that offers their check may build only if it has none', async (t) => {
  const [allowed, denied, question] = [
    [0x0a, 0],
    [0x0a, 2, 0x08, 1],
    [0x12, 0],
  ] as const;
  await t.notThrowsAsync(check(allowed));
  for (const answer of [denied, question, new Error('unsupported source scheme')])
    await t.throwsAsync(check(answer), { message: /^build policies are not supported/ });
});
