import type { Container } from '../../core/containers/container.ts';
import type { CreateRequest, Helper } from '../../core/containers/container-types.ts';
import type { Images, MemoryFile } from '../../core/engine.ts';
import type { Engine } from '../../core/open-engine.ts';
import type { Program, ProgramOutcome, RunProgram } from './log-driver.ts';

/* The containers in which Shoal runs programs of a database's image. Users do not see them. */

export interface HelperModules {
  readonly engine: Pick<Engine, 'containers' | 'modules'>;
  readonly images: Pick<Images, 'ensure'>;
}

const OUTPUT_CHARS_MAX = 16_384;

export function helpersOf({ modules }: HelperModules['engine'], role: Helper['role']): Container[] {
  return modules.containers.all().filter(({ spec }) => spec.helper?.role === role);
}

/** Returns the request for a container that has no privileges, and can write only to its directories and to /tmp. */
export function requestOf({ image, argv, env, user, folders }: Program, helper: Helper): CreateRequest {
  return {
    config: {
      Image: image.image,
      Entrypoint: argv,
      Env: env,
      User: `${user.uid}:${user.gid}`,
      WorkingDir: '/',
    },
    hostConfig: {
      NetworkMode: 'none',
      ReadonlyRootfs: true,
      Tmpfs: { '/tmp': 'size=16m,mode=1777' },
      CapDrop: ['ALL'],
      SecurityOpt: ['no-new-privileges'],
      Init: false,
      LogConfig: { Type: 'none' },
    },
    endpoints: {},
    helper: { ...helper, folders },
  };
}

/** PostgreSQL's programs look up their user, whom the image need not know. */
export function accountOf({ user: { uid, gid } }: Program): MemoryFile {
  const data = Buffer.from(`postgres:x:${uid}:${gid}::/tmp:/bin/sh\n`);
  return { destination: '/etc/passwd', data, uid: 0, gid: 0, mode: 0o644 };
}

export async function endHelpers(engine: HelperModules['engine'], role: Helper['role']): Promise<void> {
  await Promise.all(helpersOf(engine, role).map(({ id }) => engine.containers.remove(id, { force: true })));
}

export function programRunner({ engine, images }: HelperModules): RunProgram {
  return async (program, signal, onOutput) => {
    await images.ensure(program.image.image, program.image.registryAuth, signal);
    const { id } = await engine.containers.create(undefined, requestOf(program, { role: 'program' }));
    await using stack = new AsyncDisposableStack();
    stack.defer(() => engine.containers.remove(id, { force: true }));
    const attachment = stack.adopt(engine.containers.find(id).io.attach(undefined), (each) => each.close());
    await engine.containers.start(id, { files: [accountOf(program)] });
    const read = async (): Promise<Omit<ProgramOutcome, 'exitCode'>> => {
      const texts = { stdout: '', stderr: '' };
      for await (const { stream, data } of attachment.output) {
        texts[stream] = `${texts[stream]}${data}`.slice(-OUTPUT_CHARS_MAX);
        onOutput?.(`${data}`);
      }
      return { out: texts.stdout, err: texts.stderr };
    };
    const [{ exitCode }, output] = await Promise.all([
      engine.containers.wait(id, 'not-running', signal),
      read(),
    ]);
    return { exitCode, ...output };
  };
}
