import { refused } from '#proto/base/errors.ts';
import { findProgram } from '#proto/base/find-program.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { SSH_FILES } from '#proto/types/volumes/keys.ts';
import type { ConfinedSpec } from '../../core/linux/processes/confined/spec.ts';

type SftpAccess = Pick<RepositoryAccess, 'repository' | 'env'>;

/** The limits let an ssh end whose restic was killed while the server does not answer. */
const SSH_CONFIG = `BatchMode yes
StrictHostKeyChecking yes
UpdateHostKeys no
IdentityFile /etc/ssh/key
ConnectTimeout 20
ServerAliveInterval 60
ServerAliveCountMax 5
`;

/** Returns the files with which a confined ssh logs in to the repository's server. `hostname` is that of this node. */
export function sshFilesOf({ env }: SftpAccess, hostname: string): Record<string, string> {
  if (findProgram('ssh') === undefined)
    throw refused(
      `ssh is not installed on ${hostname}: install it there, for example with "apt-get install openssh-client"`,
    );
  return {
    '/etc/passwd': 'root:x:0:0::/tmp:/bin/sh\n',
    '/etc/ssh/ssh_config': SSH_CONFIG,
    '/etc/ssh/key': env[SSH_FILES.key] ?? '',
    '/etc/ssh/ssh_known_hosts': env[SSH_FILES.knownHosts] ?? '',
  };
}

/** Returns a run of `sftp` that only logs in; undefined if that program is not installed. */
export function sftpLoginSpec(access: SftpAccess, hostname: string): ConfinedSpec | undefined {
  const program = findProgram('sftp');
  if (program === undefined) return undefined;
  const args = ['-b', '/dev/null', '--', destinationOf(access.repository)];
  return {
    program,
    args,
    mounts: [],
    files: sshFilesOf(access, hostname),
    hasNetwork: true,
    isSingleProcess: true,
  };
}

/** Returns `sftp://USER@HOST:PORT` or `USER@HOST`. */
function destinationOf(repository: string): string {
  return /^sftp:\/\/[^/]+/.exec(repository)?.[0] ?? repository.replace(/^sftp:([^:]+).*/, '$1');
}
