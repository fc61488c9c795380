import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { withoutHybridCgroups } from '../cgroups/cgroup-layout.ts';
import type { Runtime } from '../processes/runtime.ts';
import { lastMessage } from '../processes/runtime-failure.ts';
import type { Spawner } from '../processes/spawner.ts';
import { defaultSeccomp, type SeccompProfile } from './seccomp-profile.ts';

const DIGEST_BYTES = 32;

/**
 * Compiles seccomp profiles and caches the filters on disk, because compiling takes longer than the rest of a
 * container start. To compile one, crun creates a container that is never started and writes the filter to its
 * state folder. A cached file begins with the digest of its filter, so one that a power loss has damaged is not used.
 */
export class SeccompFilters {
  readonly #folder: string;
  readonly #runtime: Runtime;
  readonly #spawner: Spawner;
  readonly #compiled = new Map<string, Promise<string>>();

  constructor(opts: { folder: string }, modules: { runtime: Runtime; spawner: Spawner }) {
    this.#folder = opts.folder;
    this.#runtime = modules.runtime;
    this.#spawner = modules.spawner;
  }

  /** Returns the filter of Shoal's default profile for these capabilities, as base64 for crun's annotation. */
  forCapabilities(capabilities: readonly string[]): Promise<string> {
    return this.#filter(defaultSeccomp([...capabilities].sort(), process.arch), withNewerCalls);
  }

  /** Returns the filter of a user's profile. */
  forProfile(profile: SeccompProfile): Promise<string> {
    return this.#filter(profile, (program) => program);
  }

  #filter(profile: SeccompProfile, finish: (program: Buffer) => Buffer): Promise<string> {
    const key = createHash('sha256')
      .update(JSON.stringify(profile))
      .update(finish.name)
      .digest('hex')
      .slice(0, 32);
    let compiled = this.#compiled.get(key);
    if (compiled === undefined) {
      compiled = this.#load(key, profile).then((program) => finish(program).toString('base64'));
      this.#compiled.set(key, compiled);
      compiled.catch(() => this.#compiled.delete(key));
    }
    return compiled;
  }

  async #load(key: string, profile: SeccompProfile): Promise<Buffer> {
    const file = join(this.#folder, `${key}.filter`);
    const cached = existsSync(file) ? readFileSync(file) : undefined;
    if (cached?.subarray(0, DIGEST_BYTES).equals(digestOf(cached.subarray(DIGEST_BYTES))))
      return cached.subarray(DIGEST_BYTES);
    const program = await withoutHybridCgroups(() => this.#compile(`seccomp-${key}`, profile));
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      writeFileSync(file, Buffer.concat([digestOf(program), program]));
      // Releases before 0.4.0 cached the filter without a digest, and a power loss may have emptied it.
      rmSync(join(this.#folder, `${key}.bpf`), { force: true });
    } catch {
      // The disk may be full. Without the cached file, the next daemon compiles the filter again.
    }
    return program;
  }

  async #compile(id: string, profile: SeccompProfile): Promise<Buffer> {
    const bundle = this.#runtime.bundle(id);
    mkdirSync(join(bundle, 'rootfs', 'dev'), { recursive: true });
    try {
      writeFileSync(join(bundle, 'rootfs', 'nothing'), '', { mode: 0o755 });
      writeFileSync(join(bundle, 'config.json'), JSON.stringify(compileOnlyConfig(profile)));
      const crun = `${this.#runtime.crun} --root=${shellQuoted(this.#runtime.stateRoot)} --cgroup-manager=disabled`;
      const log = join(bundle, 'oci-log');
      const create = `${crun} --log-format=json --log=${shellQuoted(log)} create --bundle ${shellQuoted(bundle)} ${id}`;
      await this.#spawner.code(`${create} </dev/null >/dev/null 2>&1`);
      const program = join(this.#runtime.stateRoot, id, 'seccomp.bpf');
      if (!existsSync(program))
        throw invalid(`invalid seccomp profile: ${lastMessage(log) ?? 'not compiled'}`);
      const compiled = readFileSync(program);
      await this.#spawner.code(`${crun} delete -f ${id} >/dev/null 2>&1`);
      return compiled;
    } finally {
      rmSync(join(this.#runtime.stateRoot, id), { recursive: true, force: true });
      rmSync(bundle, { recursive: true, force: true });
    }
  }
}

function digestOf(program: Buffer): Buffer {
  return createHash('sha256').update(program).digest();
}

function compileOnlyConfig(profile: SeccompProfile): unknown {
  return {
    ociVersion: '1.0.2',
    process: { user: { uid: 0, gid: 0 }, args: ['/nothing'], cwd: '/', env: [], noNewPrivileges: true },
    root: { path: 'rootfs' },
    mounts: [],
    linux: { namespaces: [{ type: 'mount' }, { type: 'pid' }], seccomp: profile },
  };
}

/*
 * Extends compiled seccomp filters. A filter is a classic BPF program of 8-byte instructions { u16 code, u8 jt, u8
 * jf, u32 k }. Jumps are relative, so instructions can be inserted at its beginning.
 */

const LOAD_WORD = 0x20;
const JUMP_EQUAL = 0x15;
const JUMP_GREATER_OR_EQUAL = 0x35;
const RETURN = 0x06;

const SYSCALL_NUMBER_OFFSET = 0;
const ALLOW = 0x7fff0000;
const ERRNO = 0x00050000;
const ENOSYS = 38;
/**
 * System call numbers from here on are not assigned in sequence: 32-bit ARM has its own ones (0xf0001 to 0xf0005,
 * among them set_tls, which every program needs), and x32 numbers have bit 30 set.
 */
const SPECIAL_MIN = 0xf0000;

/** Last system call that all supported versions of libseccomp know (2.5.4: set_mempolicy_home_node). */
const KNOWN_MAX = 450;
/**
 * Newer system calls that are as safe as the older calls they extend. From 403 on, numbers are the same on all
 * architectures: cachestat, fchmodat2, map_shadow_stack, futex_wake, futex_wait, futex_requeue, statmount,
 * listmount, mseal, setxattrat, getxattrat, listxattrat, removexattrat.
 */
const NEWER_ALLOWED = [451, 452, 453, 454, 455, 456, 457, 458, 462, 463, 464, 465, 466];

/**
 * Adds rules for system calls that the compiler does not know: some are allowed, the others fail with ENOSYS. With
 * EPERM, a C library would not fall back to the older call.
 */
export function withNewerCalls(program: Buffer): Buffer {
  const rest = NEWER_ALLOWED.length + 3;
  const prologue = [
    instruction(LOAD_WORD, 0, 0, SYSCALL_NUMBER_OFFSET),
    instruction(JUMP_GREATER_OR_EQUAL, rest, 0, SPECIAL_MIN),
    instruction(JUMP_GREATER_OR_EQUAL, 0, rest - 1, KNOWN_MAX + 1),
    ...NEWER_ALLOWED.map((number, index) => instruction(JUMP_EQUAL, NEWER_ALLOWED.length - index, 0, number)),
    instruction(RETURN, 0, 0, ERRNO | ENOSYS),
    instruction(RETURN, 0, 0, ALLOW),
  ];
  return Buffer.concat([...prologue, program]);
}

function instruction(code: number, ifTrue: number, ifFalse: number, value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt16LE(code, 0);
  bytes.writeUInt8(ifTrue, 2);
  bytes.writeUInt8(ifFalse, 3);
  bytes.writeUInt32LE(value, 4);
  return bytes;
}
