import { renameSync, rmSync } from 'node:fs';
import { messageOf } from '#proto/base/errors.ts';
import { randomName } from '#proto/base/random-name.ts';
import type { RunStep } from '../../build/steps/step-runner.ts';
import type { CoreModules } from '../../core-modules.ts';
import type { Container } from '../container.ts';
import type { Creator } from '../creator.ts';
import { type ContainerRun, type ContainerSpec, NEW_RUN, timestamp } from '../record.ts';

type Modules = Pick<CoreModules, 'clock' | 'containers' | 'log' | 'random' | 'rootfs' | 'state'>;

/**
 * Keeps the container of a build step, with the step's files, so that users can inspect it (`docker ps -a`, `docker cp`).
 * Docker's classic builder does so after a failure unless the build has `--force-rm`, and after a success with
 * `--rm=false`. If keeping it fails, the step still has its own result.
 */
export async function keepStep(
  { spec, run }: Container,
  { image, args, upper, copyChanges }: RunStep,
  exitCode: number,
  { core, creator }: { readonly core: Modules; readonly creator: Pick<Creator, 'restore'> },
): Promise<void> {
  if (image === undefined || (exitCode === 0 && !copyChanges)) return;
  const { clock, containers, log, random, rootfs, state } = core;
  const name = randomName(random, (word) => containers.hasName(word));
  const config = { ...image.config, ...spec.config, Image: image.id, Cmd: args, Entrypoint: null };
  const keptSpec: ContainerSpec = { ...spec, name, imageId: image.id, config };
  const finishedAt = timestamp(clock.wallMs());
  const ended: ContainerRun = {
    ...NEW_RUN,
    status: 'exited',
    startedAt: run.startedAt,
    finishedAt,
    exitCode,
  };
  containers.reserve(name, spec.id);
  try {
    await rootfs.create(spec.id, [image.id]);
    if (exitCode === 0) await copyChanges?.(rootfs.upper(spec.id));
    else {
      rmSync(rootfs.upper(spec.id), { recursive: true });
      renameSync(upper, rootfs.upper(spec.id));
    }
    state.putContainer(keptSpec, ended);
    await state.committed();
    creator.restore(keptSpec, ended);
  } catch (error) {
    log.warn('cannot keep the container of a build step', { id: spec.id, reason: messageOf(error) });
    containers.releaseName(name);
    state.deleteContainer(spec.id);
    await rootfs.remove(spec.id, [image.id]);
  }
}
