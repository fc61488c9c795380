import { randomInt } from 'node:crypto';

const LETTERS = 5;

/**
 * Returns `prefix` and five random letters or digits, for what all tests on a machine share, such as control groups. A process
 * id would not do: each job of `npm test` counts its own.
 */
export function uniqueName(prefix: string): string {
  return (
    prefix +
    randomInt(36 ** LETTERS)
      .toString(36)
      .padStart(LETTERS, '0')
  );
}
