import { execFileSync } from 'node:child_process';
import { createHash, generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { type DockerAnswer, DockerCli } from '../docker-cli.ts';
import { PATIENCE_MS } from '../wait-for.ts';
import { buildByApi, canBuildByApi } from './api-client/api-client.ts';
import type { BuildCase } from './build-case.ts';
import { archiveOf, archiveOfBytes, type TimeOf, writeFiles } from './case-files.ts';
import { type BuildFailure, failureIn } from './failure.ts';
import { BASE_IMAGES, type BaseImage } from './fixtures.ts';
import {
  type ImageDetails,
  type ImageSummary,
  summaryOf,
  summaryOfEmptyImage,
  summaryOfFiles,
} from './image-summary.ts';

/** The result of a build. A build that hangs is a failure whose `code` is null. */
export type BuildOutcome = { readonly image: ImageSummary } | { readonly failure: BuildFailure };

export interface BuildOpts {
  /** Takes instructions from the cache of earlier builds. */
  readonly useCache?: boolean;
  /**
   * Name of the context's folder; by default a new one. BuildKit takes contexts in folders of one name for versions of
   * one context, and transfers only files whose time or size has changed.
   */
  readonly contextName?: string;
  /** Modification times of the context's files. */
  readonly timeOf?: TimeOf;
  /** Builds with one namespace share their cache mounts, which is part of the instructions' keys; by default a new one. */
  readonly cacheNamespace?: string;
  /** Keeps the image until `removeResults`. In the classic builder it is the cache of the last instruction. */
  readonly keepsImage?: boolean;
  /** Calls BuildKit's API from this process instead of starting buildx, if the case allows it. */
  readonly usesApi?: boolean;
}

/** The version that all engines support. */
const API_VERSION = '1.41';
const HANG_MS = Number(process.env['SHOAL_TEST_BUILD_MS'] ?? PATIENCE_MS);

/** Builds cases with the real docker client on the engine at a socket. Builds may run at the same time. */
export class ClientBuilder implements Disposable {
  readonly #socket: string;
  readonly #client: EngineClient;
  readonly #cli = new DockerCli('builds');
  readonly #folder = mkdtempSync(join(tmpdir(), 'shoal-builds-'));
  readonly #baseDiffIds = new Set<string>();
  readonly #keptTags: string[] = [];

  constructor(socket: string) {
    this.#socket = socket;
    this.#client = new EngineClient(`unix://${socket}`, API_VERSION);
  }

  /** Loads the images that cases are built from. */
  async loadBaseImages(): Promise<void> {
    for (const [name, image] of Object.entries(BASE_IMAGES)) {
      const { archive, diffId } = loadable(name, image);
      const content = { type: 'application/x-tar', data: archive };
      await buffer(await this.#client.open('POST', '/images/load', { content }));
      this.#baseDiffIds.add(diffId);
    }
  }

  /** Builds a case with empty cache mounts, and removes its image. `log` is the output of the client. */
  async build(given: BuildCase, opts: BuildOpts = {}): Promise<{ outcome: BuildOutcome; log: string }> {
    const folder = mkdtempSync(join(this.#folder, 'build-'));
    const id = createHash('sha256').update(folder).digest('hex').slice(0, 12);
    try {
      const answer = await this.#runClient(given, { folder, id }, opts);
      const log = answer.out + answer.err;
      if (answer.code !== 0) return { outcome: { failure: failureIn(answer) }, log };
      const image = await (given.output
        ? exportedFiles(given.output, folder)
        : this.#takeImage(tagOf(id), opts));
      return { outcome: { image }, log };
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }

  /** Removes the build cache that no running build uses, or its records of one type. */
  async prune(type?: string): Promise<void> {
    const filters = JSON.stringify(type === undefined ? {} : { type: [type] });
    await this.#client.call('POST', '/build/prune', { query: { all: '1', filters } });
  }

  /** Removes the kept images, and the caches of both builders. */
  async removeResults(): Promise<void> {
    for (const tag of this.#keptTags.splice(0)) await this.#client.call('DELETE', `/images/${tag}`);
    await this.#client.call('POST', '/images/prune');
    await this.prune();
  }

  #runClient(given: BuildCase, place: Place, opts: BuildOpts): Promise<DockerAnswer> {
    const {
      useCache = false,
      contextName = basename(place.folder),
      cacheNamespace = place.id,
      timeOf,
    } = opts;
    const limit = { timeoutMs: HANG_MS };
    if (opts.usesApi && canBuildByApi(given)) {
      const tag = tagOf(place.id);
      return buildByApi(this.#socket, given, {
        tag,
        useCache,
        contextName,
        cacheNamespace,
        timeOf,
        ...limit,
      });
    }
    const context = join(place.folder, contextName);
    writeFiles(context, { ...given.files, Dockerfile: given.dockerfile }, timeOf);
    const args = [
      ...(useCache ? [] : ['--no-cache']),
      ...pairs('build-arg', given.buildArgs),
      ...pairs('label', given.labels),
      ...(given.target === undefined ? [] : [`--target=${given.target}`]),
      ...(given.flags ?? []),
      given.output ? `--output=${given.output},dest=${place.folder}/output` : `--tag=${tagOf(place.id)}`,
      context,
    ];
    if (given.isClassic) return this.#cli.run(this.#socket, ['build', '--force-rm', ...args], limit);
    const namespace = `--build-arg=BUILDKIT_CACHE_MOUNT_NS=${cacheNamespace}`;
    return this.#cli.runBuildx(
      this.#socket,
      ['build', namespace, ...buildkitArgs(given, place), ...args],
      limit,
    );
  }

  async #takeImage(tag: string, { keepsImage }: BuildOpts): Promise<ImageSummary> {
    const summary = await this.#summaryOf(tag);
    if (keepsImage) this.#keptTags.push(tag);
    // Parents stay: the classic builder's cache consists of them, and another build may be using one.
    else
      await this.#client.call('DELETE', `/images/${tag}`, { query: { noprune: '1' } }).catch(() => undefined);
    return summary;
  }

  async #summaryOf(tag: string): Promise<ImageSummary> {
    const details = await this.#client.call<ImageDetails>('GET', `/images/${tag}/json`);
    // dockerd cannot save an image without layers.
    if (!details.RootFS.Layers?.length) return summaryOfEmptyImage(details);
    return summaryOf(await buffer(await this.#client.open('GET', `/images/${tag}/get`)), this.#baseDiffIds);
  }

  [Symbol.dispose](): void {
    this.#cli[Symbol.dispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** The temporary folder of one build, and a name that no other build has. */
interface Place {
  readonly folder: string;
  readonly id: string;
}

function tagOf(id: string): string {
  return `case:${id}`;
}

function pairs(flag: string, values: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(values).map(([key, value]) => `--${flag}=${key}=${value}`);
}

/** Writes secrets, keys and named contexts into the build's folder, and returns the options that name them. */
function buildkitArgs({ secrets = {}, ssh = [], contexts = {} }: BuildCase, { folder, id }: Place): string[] {
  const written = (name: string, content: string): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const contextArgs = Object.entries(contexts).map(([name, source], at) => {
    if (typeof source === 'string') return `--build-context=${name}=${source}`;
    writeFiles(join(folder, `${id}-${at}`), source);
    return `--build-context=${name}=${join(folder, `${id}-${at}`)}`;
  });
  return [
    '--progress=plain',
    ...Object.entries(secrets).map(
      ([name, text], at) => `--secret=id=${name},src=${written(`secret-${at}`, text)}`,
    ),
    ...ssh.map((name, at) => `--ssh=${name}=${written(`key-${at}`, newSshKey())}`),
    ...contextArgs,
  ];
}

function newSshKey(): string {
  return generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}

function exportedFiles(output: string, folder: string): ImageSummary {
  const path = join(folder, 'output');
  const isFolder = output.startsWith('type=local');
  return summaryOfFiles(
    isFolder ? execFileSync('tar', ['-cC', path, '.'], { maxBuffer: Infinity }) : readFileSync(path),
  );
}

/** Returns an archive for `docker load`, and the digest of its layer. */
function loadable(name: string, { files, config }: BaseImage): { archive: Buffer; diffId: string } {
  const layer = archiveOf(files);
  const diffId = `sha256:${createHash('sha256').update(layer).digest('hex')}`;
  const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
  const archive = archiveOfBytes({
    'config.json': json({
      architecture: process.arch === 'x64' ? 'amd64' : process.arch,
      os: 'linux',
      config,
      rootfs: { type: 'layers', diff_ids: [diffId] },
      history: [{ created_by: 'test' }],
    }),
    'layer.tar': layer,
    'manifest.json': json([{ Config: 'config.json', RepoTags: [`${name}:latest`], Layers: ['layer.tar'] }]),
  });
  return { archive, diffId };
}
