/**
 * Runs `$1` so that a failure anywhere in a pipe fails it. Without that, "dump | gzip" succeeds with an empty dump. The dash of
 * Debian 12 has no such option, but Debian has bash.
 */
const WITH_PIPEFAIL = `if (set -o pipefail) 2>/dev/null; then exec /bin/sh -o pipefail -c "$1"; fi
if command -v bash >/dev/null; then exec bash -o pipefail -c "$1"; fi
echo 'no shell of the image reports a failure within a pipe: write the command without one'; exit 2`;

export function shellArgvOf(command: string): string[] {
  const hasPipe = /(?<!\|)\|(?!\|)/.test(command);
  return hasPipe ? ['/bin/sh', '-c', WITH_PIPEFAIL, 'sh', command] : ['/bin/sh', '-c', command];
}
