import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { IMAGE_VOLUME } from '../generator/mounts.ts';

export const PROGRAM = join(import.meta.dirname, 'program');
const BUSYBOX = '/bin/busybox';

/** No step runs a container, which would take longer than all others together. */
const DOCKERFILE = `FROM scratch AS plain
COPY root /
COPY --chown=1000:1000 seed /seeded
ARG TAG
ENV PATH=/bin V_IMAGE=$TAG
FROM plain AS volume
COPY --chown=1000:1000 seed ${IMAGE_VOLUME}
VOLUME ${IMAGE_VOLUME}
`;

/** Builds the images of generated projects, with the new folder `context`. */
export async function buildImages(
  context: string,
  docker: (args: string[]) => Promise<unknown>,
): Promise<void> {
  writeContext(context);
  for (const tag of [1, 2])
    for (const image of ['plain', 'volume'])
      await docker([
        'build',
        '-q',
        '-t',
        `${image}:${tag}`,
        '--target',
        image,
        `--build-arg=TAG=${tag}`,
        context,
      ]);
}

function writeContext(context: string): void {
  const bin = join(context, 'root/bin');
  for (const folder of ['root/bin', 'root/tmp', 'seed'])
    mkdirSync(join(context, folder), { recursive: true });
  chmodSync(join(context, 'root/tmp'), 0o1777);
  copyFileSync(BUSYBOX, join(bin, 'busybox'));
  copyFileSync(PROGRAM, join(bin, 'program'));
  const commands = execFileSync(BUSYBOX, ['--list'], { encoding: 'utf8' }).trim().split('\n');
  for (const command of commands) if (command !== 'busybox') symlinkSync('busybox', join(bin, command));
  writeFileSync(join(context, 'seed/image.txt'), 'from the image\n');
  writeFileSync(join(context, 'Dockerfile'), DOCKERFILE);
}
