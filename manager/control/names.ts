import { invalid } from '#proto/base/errors.ts';

const NAME = /^[a-zA-Z0-9](?:[-_]*[a-zA-Z0-9])*$/;
const NAME_CHARS_MAX = 63;

/** Throws INVALID_ARGUMENT, with Swarm's messages, if the name is not a valid DNS label. */
export function checkName(name: string): void {
  if (name === '') throw invalid('meta: name must be provided');
  if (!NAME.test(name))
    throw invalid(
      `name must be valid as a DNS name component: '${name}': use letters and digits, with - or _ between them`,
    );
  if (name.length > NAME_CHARS_MAX)
    throw invalid(`name must be ${NAME_CHARS_MAX} characters or fewer: this one has ${name.length}`);
}
