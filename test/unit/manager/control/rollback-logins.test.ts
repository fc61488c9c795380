import test from 'ava';
import { ControlledStack } from '../deployments/history/controlled-stack.ts';

/** Returns a stack that has deployed `web:1` with the login `first`, and then `image` with `second`. */
function deployedTwice(image: string): ControlledStack {
  const stack = new ControlledStack();
  for (const [each, password] of [
    ['web:1', 'first'],
    [image, 'second'],
  ] as const) {
    for (const name of ['web', 'other'])
      stack.fields[name] = { task: { container: { image: '', registryAuth: { password } } } };
    stack.shoalDeploy(each);
  }
  return stack;
}

function loginOf(stack: ControlledStack): string | undefined {
  return stack.service('web').spec.task.container.registryAuth?.password;
}

test("rollback: the restored image gets the service's newest login", async (t) => {
  const stack = deployedTwice('web:2');
  await stack.rollBack();
  t.deepEqual([stack.images, loginOf(stack)], ['web:1', 'second']);
});

test("rollback: the client's login comes first", async (t) => {
  const stack = deployedTwice('web:2');
  await stack.rollbacks.start('shop', { logins: new Map([['shop_web', { password: 'third' }]]) });
  t.deepEqual([stack.images, loginOf(stack)], ['web:1', 'third']);
});

test('rollback: the login of another repository is not taken', async (t) => {
  const stack = deployedTwice('other:1');
  await stack.rollBack();
  t.deepEqual([stack.images, loginOf(stack)], ['web:1', 'first']);
});
