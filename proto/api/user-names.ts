import { invalid } from '../base/errors.ts';
import { ADMINISTRATOR, anonymousAt } from '../http/access.ts';

const NAME = /^[a-z0-9][a-z0-9._@-]{0,63}$/;
const RESERVED_NAMES = [ADMINISTRATOR.name, anonymousAt('').name];

/** Names have no colon: that marks the callers that are not users, such as `token:ci`. */
export function checkName(kind: 'user' | 'token' | 'rule', name: string): void {
  if (!NAME.test(name))
    throw invalid(
      `invalid ${kind} name: expected up to 64 small letters, digits and . _ @ -, beginning with a letter or digit`,
    );
  if (RESERVED_NAMES.includes(name)) throw invalid(`the name ${name} is reserved: choose another`);
}
