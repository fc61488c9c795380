import test from 'ava';
import { commonRights, hasRole, includesRights, ROLES } from '#proto/types/access/rights.ts';
import { anyRights } from '#test/support/arbitrary/logins.ts';
import fc from '#test/support/fast-check.ts';

const anyRole = fc.constantFrom(...ROLES);
const anyProject = fc.constantFrom('a', 'b', 'unnamed');

test('common rights have exactly the roles that both have', async (t) => {
  await fc.assert(
    fc.property(anyRights, anyRights, anyRole, anyProject, (a, b, role, project) => {
      const common = commonRights(a, b);
      t.is(hasRole(common, role, project), hasRole(a, role, project) && hasRole(b, role, project));
      t.true(includesRights(a, common) && includesRights(b, common));
    }),
  );
});

test('rights that include others have each of their roles', async (t) => {
  await fc.assert(
    fc.property(anyRights, anyRights, anyRole, anyProject, (a, b, role, project) => {
      t.true(!includesRights(a, b) || !hasRole(b, role, project) || hasRole(a, role, project));
    }),
  );
});
