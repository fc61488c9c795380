import test from 'ava';
import { lackOfRight } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { callerOf } from '#test/support/routes.ts';

const commandFor = (caller: Caller): string | undefined =>
  lackOfRight(caller, 'logs', 'web').message.split(': ').at(-1);

test('a missing right: the refusal names the command that grants it to this kind of caller', (t) => {
  for (const [name, command] of [
    ['vic', 'user grant vic'],
    ['token:ci', 'token create NAME'],
    ['ci:rule:acme/shop:ann', 'trust add NAME …'],
    ['sso:ann@example.com', 'sso grant GROUP'],
  ] as const)
    t.is(commandFor(callerOf(name, { shop: 'viewer' })), `shoal ${command} --role log-viewer --project shop`);
});

test('a missing right: the refusal names a project only if the caller has one, or has chosen one', (t) => {
  const both = callerOf('vic', { shop: 'viewer', blog: 'viewer' });
  t.regex(commandFor({ ...both, project: 'blog' }) ?? '', /--project blog$/);
  for (const caller of [both, callerOf('vic', { '*': 'viewer' }), callerOf('vic')])
    t.regex(commandFor(caller) ?? '', /--project PROJECT$/);
});
